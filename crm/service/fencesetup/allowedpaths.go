package fencesetup

import (
	"context"
	"fmt"
	"regexp"
	"sync"
	"time"

	"systole/conf"
	"systole/crm/config/effective"
)

// This file restricts remote reads and writes to the files that a fencing setup needs. It never trusts a request's path.

var usualFile = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^/etc/(modules-load\.d/[\w-]+\.conf|drbd\.d/[^/]+\.res|drbd\.conf)$`)
})

func (s *Server) readAllowed(ctx context.Context, path string) ([]byte, error) {
	if err := s.checkPath(ctx, path); err != nil {
		return nil, err
	}
	return read(ctx, path)
}

func (s *Server) writeAllowed(ctx context.Context, e rawEdit) (none struct{}, _ error) {
	if err := s.checkPath(ctx, e.Path); err != nil {
		return none, err
	}
	return s.write(ctx, e)
}

// checkPath allows systole.conf, the files in /etc/modules-load.d, and DRBD's configuration files.
func (s *Server) checkPath(ctx context.Context, path string) error {
	if path == conf.Path || usualFile().MatchString(path) {
		return nil
	}
	s.findMirrorFiles(ctx)
	if _, found := s.mirrorFiles.Load(path); found {
		return nil
	}
	return fmt.Errorf("%q is not a file of the fencing setup, which uses only %s, /etc/modules-load.d and DRBD's resource files", path, conf.Path)
}

// findMirrorFiles asks drbdadm which files define the cluster's DRBD resources, and adds those files to s.mirrorFiles.
func (s *Server) findMirrorFiles(ctx context.Context) {
	if s.CIB == nil {
		return
	}
	view := effective.Read(s.CIB().Root(), time.Now())
	for _, r := range view.Resources() {
		if r.Type != "drbd" {
			continue
		}
		name, config := mirrorOf(view.Params(r, nil))
		output, _ := run(ctx, Script{"mirror-show", []string{config, name}}) // the setup runs it too, and reports a failure
		drbdConfig, _ := parseSide(output)
		if place := definedAt().FindStringSubmatch(drbdConfig.own); place != nil {
			s.mirrorFiles.Store(place[1], true)
		}
	}
}
