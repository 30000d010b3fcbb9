package usage

import (
	"context"
	"slices"

	"systole/crm/readiness"
	"systole/crm/readiness/pages"
	"systole/crm/view/lists"
	"systole/resources/servers"
)

// This file reads a server's sites, certificates and document roots from its configuration. The readiness checks need
// them to know what clients ask for, and which pages a standby must have.

// Offer reads the server's configuration. It leaves out the certificates of which each machine has its own.
func (s Server) Offer(ctx context.Context) (o pages.Offer, _ error) {
	c, err := s.configuration(ctx)
	for _, path := range c.paths {
		if found := s.certificate(path); found != nil && !readiness.Covers(perMachine, path) {
			o.Certificates = append(o.Certificates, readiness.Validity{Subject: "in " + path, From: found.NotBefore, Till: found.NotAfter})
		}
	}
	o.Sites = c.sites
	return o, err
}

// DocumentRoots returns the directories of a well-known web server's pages, unless they are on shared storage.
func (s Server) DocumentRoots(ctx context.Context) (dirs []string, _ error) {
	if s.Server.Kind != servers.Web {
		return nil, nil
	}
	c, err := s.configuration(ctx)
	for _, site := range c.sites {
		dirs = append(dirs, site.Roots...)
	}
	dirs = slices.DeleteFunc(dirs, func(dir string) bool { return !s.isPrerequisite(dir) || isInvalidPattern(dir) })
	return lists.SortedSet(withTargets(dirs)), err
}
