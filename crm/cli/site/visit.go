package site

import (
	"context"
	"time"

	"systole/crm/exit"
)

// This file tries a change as a visitor would, before a command reports success.

const (
	visitWithin = time.Minute
	// visitAgain outlasts a reload, and the time for which PHP goes on using a file that has changed.
	visitAgain = 4 * time.Second
)

func (s Site) plainURL() string { return "http://" + s.Names[0] }

// visit begins without TLS, as somebody does who types the site's name.
func (s Site) visit(ctx context.Context) (answered bool, err error) {
	if s.Visit == nil {
		return true, nil
	}
	ctx, cancel := context.WithTimeout(ctx, visitWithin)
	defer cancel()
	docroot := s.docroot(s.path(ownDir))
	answered, err = s.Visit(ctx, s.plainURL(), docroot)
	if err == nil {
		return answered, nil
	}
	select {
	case <-ctx.Done():
		return answered, err
	case <-time.After(visitAgain):
		return s.Visit(ctx, s.plainURL(), docroot)
	}
}

// tryReplaced leaves the new content in place, since the cause is often a missing PHP module. A site that redirects to HTTPS cannot
// answer before it has a certificate, which is the next step after an import.
func (s Site) tryReplaced(ctx context.Context, previous string) error {
	answered, err := s.visit(ctx)
	mayAwaitCertificate := !answered && !s.HasCertificate()
	switch {
	case err == nil, mayAwaitCertificate:
		return nil
	case isBackup(previous):
		return exit.Errorf(exit.Unsatisfied, "the site is in place, but visitors do not get it: %w\nfix that, or go back with crm site restore %s", err, previous)
	}
	return exit.Errorf(exit.Unsatisfied, "the site is in place, but visitors do not get it: %w", err)
}
