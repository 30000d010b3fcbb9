package site

import (
	"context"
	"time"

	"systole/crm/api/exit"
)

// This file verifies a change by requesting the site's front page, before a command reports success.

const (
	visitTimeout = time.Minute
	// visitRetryDelay outlasts a reload, and the time for which PHP goes on using a file that has changed.
	visitRetryDelay = 4 * time.Second
)

func (s Site) plainURL() string { return "http://" + s.Names[0] }

// visit requests the front page, and retries once. It begins with plain HTTP, like a user who types the site's name.
func (s Site) visit(ctx context.Context) (answered bool, err error) {
	if s.Visit == nil {
		return true, nil
	}
	ctx, cancel := context.WithTimeout(ctx, visitTimeout)
	defer cancel()
	docroot := s.docroot(s.path(ownDir))
	answered, err = s.Visit(ctx, s.plainURL(), docroot)
	if err == nil {
		return answered, nil
	}
	select {
	case <-ctx.Done():
		return answered, err
	case <-time.After(visitRetryDelay):
		return s.Visit(ctx, s.plainURL(), docroot)
	}
}

// verifyReplaced checks that the new site answers. If it does not, the site is not rolled back, since the cause is often just a
// missing PHP module. No answer is not an error while the site has no certificate, because it may redirect to HTTPS.
func (s Site) verifyReplaced(ctx context.Context, previous string) error {
	answered, err := s.visit(ctx)
	mayAwaitCertificate := !answered && !s.HasCertificate()
	if err == nil || mayAwaitCertificate {
		err = s.ProveStorage(ctx)
	}
	switch {
	case err == nil:
		return nil
	case isBackup(previous):
		return exit.Errorf(exit.Unsatisfied, "the site is in place, but visitors do not get it: %w\nfix that, or go back with %s", err, goBackCommand(previous))
	}
	return exit.Errorf(exit.Unsatisfied, "the site is in place, but visitors do not get it: %w", err)
}
