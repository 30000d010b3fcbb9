package standby

import (
	"context"
	"slices"
	"time"

	"systole/crm/readiness"
	"systole/crm/service/standby/usage"
	"systole/resources/servers"
)

// This file reads the offer of the servers behind a virtual IP: the sites and certificates in their configuration
// files. The checks need it to know what clients ask for. Web servers that the cluster does not run are included.

// offerTimeout keeps a file system that hangs from holding up the requests, which are then needed most.
const offerTimeout = 2 * time.Second

// refreshOffer rereads the configuration of the servers. If that takes long, the last result stays until it has ended.
func (h *localAddress) refreshOffer(ctx context.Context, ports []readiness.Port) {
	if h.nextOffer == nil {
		h.nextOffer = make(chan *usage.Offer, 1)
		next, behind := h.nextOffer, h.Behind
		h.attempts.Go(func() {
			defer close(next)
			h.recoverPanic(func() { next <- h.newInspector().offer(ctx, behind, ports) })
		})
	}
	select {
	case offer := <-h.nextOffer:
		h.nextOffer = nil
		if offer != nil {
			h.offer = *offer
			if offer.Sites != nil { // otherwise the configuration has gone, but the server may still run
				h.remember(func(past *addressHistory) { past.setSites(h.Node, offer.Sites) })
			}
		}
	case <-time.After(offerTimeout):
	}
}

// offer returns the combined offer of the running servers among resources, and of the web servers that listen at
// ports. It returns nil if any of it cannot be read now.
func (in *inspector) offer(ctx context.Context, resources []string, ports []readiness.Port) *usage.Offer {
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	workloads := slices.DeleteFunc(slices.Clone(in.workloads()), func(w readiness.Workload) bool {
		return !w.Runs || !readiness.IsServer(w.Agent) || !slices.Contains(resources, w.Resource)
	})
	for _, p := range ports {
		server, _ := servers.Lookup(p.Program)
		isListed := slices.ContainsFunc(workloads, func(w readiness.Workload) bool { return w.Server.Title == server.Title })
		if server.Kind == servers.Web && !isListed {
			workloads = append(workloads, readiness.Workload{Server: server, Config: server.Config})
		}
	}
	var all usage.Offer
	for _, w := range workloads {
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
