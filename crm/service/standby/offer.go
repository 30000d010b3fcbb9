package standby

import (
	"context"
	"slices"

	"systole/crm/readiness"
	"systole/crm/readiness/pages"
	"systole/crm/service/standby/samefiles"
	"systole/resources/servers"
)

// This file reads the offer of the servers behind a virtual IP: the sites and certificates in their configuration.
// The checks need it to know what clients ask for. Web servers that the cluster does not run are included.

// offerOf returns what this node's servers offer at an address; nil if that is not known now.
func (c *Checker) offerOf(ctx context.Context, a readiness.Address, ports []readiness.Port) *pages.Offer {
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	in := c.newInspector()
	var all pages.Offer
	for _, w := range in.serversBehind(a, ports) {
		server, err := in.machine.Open(ctx, w)
		if err != nil {
			return nil
		}
		one, err := server.Offer(ctx)
		if err != nil {
			return nil
		}
		all.Sites, all.Certificates = append(all.Sites, one.Sites...), append(all.Certificates, one.Certificates...)
	}
	return &all
}

// serversBehind returns the running servers behind an address, and the web servers that listen at its ports.
func (in *inspector) serversBehind(a readiness.Address, ports []readiness.Port) []readiness.Workload {
	workloads := slices.DeleteFunc(slices.Clone(in.workloads()), func(w readiness.Workload) bool {
		return !w.Runs || !readiness.IsServer(w.Agent) || !slices.Contains(a.Behind, w.Resource)
	})
	for _, p := range ports {
		server, _ := servers.Lookup(p.Program)
		isListed := slices.ContainsFunc(workloads, func(w readiness.Workload) bool { return w.Server.Title == server.Title })
		if server.Kind == servers.Web && !isListed {
			workloads = append(workloads, readiness.Workload{Server: server, Config: server.Config})
		}
	}
	return workloads
}

// hasSameConfiguration reports whether the servers behind an address are known to have the same configuration on another node.
func (c *Checker) hasSameConfiguration(ctx context.Context, a readiness.Address, node string) bool {
	in := c.newInspector()
	var scope samefiles.Scope
	for _, w := range in.serversBehind(a, nil) {
		scope.Patterns = append(scope.Patterns, w.Config...)
	}
	found, err := in.Compare(ctx, in.Node, node, scope.In(in.cluster))
	return scope.Patterns != nil && err == nil && len(found.Differences) == 0
}
