package standby

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"systole/crm/config/cib"
	"systole/crm/readiness"
	"systole/crm/readiness/pages"
	"systole/crm/service/standby/usage"
	"systole/crm/view/lists"
	"systole/resources"
	"systole/resources/servers"
)

// This file keeps the offer of the servers behind a virtual IP: the sites and certificates in their configuration.
// The checks need it to know what clients ask for. Web servers that the cluster does not run are included.

const (
	// offerWait keeps a busy node, or a file system that hangs, from holding up the requests, which are then needed most.
	offerWait = 2 * time.Second
	// offerLifetime is when an offer is read again although none of its known files has changed.
	offerLifetime = 5 * time.Minute
	// unmanagedPrefix and the name of a program stand in for the resource ID of a web server that the cluster does not run.
	unmanagedPrefix = "program/"
)

// offerCache has the offers of this node's servers. The zero value is ready, and it is safe for concurrent use.
type offerCache struct {
	mu        sync.Mutex
	doc       *cib.CIB // from which machine and workloads were read
	machine   usage.Machine
	workloads []readiness.Workload
	servers   map[string]*serverOffer // by resource
}

// serverOffer is the offer of one server. The mutex of the offerCache guards it.
type serverOffer struct {
	offer *pages.Offer // nil until it has been read
	// isConfirmed is true if the offer comes from the server's program, and not only from its files.
	isConfirmed bool
	// source and stamps say what the last reading was based on, and read is when it has ended.
	source offerSource
	stamps usage.Stamps
	read   time.Time
	// refreshed is closed by the end of the refresh that began at lastRefresh. It is nil while none runs.
	refreshed   chan struct{}
	lastRefresh time.Time
}

// offerSource is all in the CIB that decides how an offer is read.
type offerSource struct {
	machine  usage.Machine
	workload readiness.Workload
}

// offerOf returns what this node's servers offer at an address; nil if that is not known now.
// While nothing changes, it costs a stat(2) for each configuration file.
func (c *Checker) offerOf(ctx context.Context, a readiness.Address, ports []readiness.Port) *pages.Offer {
	isServer := func(r readiness.ActiveResource) bool {
		return slices.Contains(a.Behind, r.Resource) && readiness.IsServer(r.Agent)
	}
	if !slices.ContainsFunc(c.layout().running, isServer) && serversBehind(a, ports, nil) == nil {
		return nil
	}
	machine, workloads := c.cachedWorkloads()
	behind := serversBehind(a, ports, workloads)
	var waits []func() *pages.Offer
	for _, w := range behind {
		waits = append(waits, c.refreshOffer(ctx, offerSource{machine, w}))
	}
	var all pages.Offer
	for i, wait := range waits {
		switch one := wait(); {
		case one != nil:
			all.Sites, all.Certificates = append(all.Sites, one.Sites...), append(all.Certificates, one.Certificates...)
			all.LimitsRate = all.LimitsRate || one.LimitsRate
		case behind[i].Runs, behind[i].Server.Kind == servers.Web: // its sites would seem to have been removed
			return nil
		}
	}
	return &all
}

// cachedWorkloads reads the CIB only if it has changed.
func (c *Checker) cachedWorkloads() (usage.Machine, []readiness.Workload) {
	o := &c.offers
	o.mu.Lock()
	defer o.mu.Unlock()
	if doc := c.cfg.CIB(); doc != o.doc {
		cluster := readiness.Read(doc.Root(), time.Now())
		o.doc, o.machine, o.workloads = doc, usage.In(cluster, &c.cache), cluster.Workloads(c.cfg.Node)
	}
	return o.machine, o.workloads
}

// serversBehind returns those of some workloads that are servers behind an address, and the other web servers at its ports.
func serversBehind(a readiness.Address, ports []readiness.Port, workloads []readiness.Workload) []readiness.Workload {
	behind := lists.Filter(workloads, func(w readiness.Workload) bool {
		return readiness.IsServer(w.Agent) && slices.Contains(a.Behind, w.Resource)
	})
	for _, p := range ports {
		server, _ := servers.Lookup(p.Program)
		isThatServer := func(w readiness.Workload) bool { return w.Server.Title == server.Title }
		if server.Kind != servers.Web || slices.ContainsFunc(behind, isThatServer) {
			continue
		}
		if i := slices.IndexFunc(workloads, func(w readiness.Workload) bool { return w.Runs && isThatServer(w) }); i >= 0 {
			behind = append(behind, workloads[i]) // no constraint ties it to the address
		} else {
			behind = append(behind, unmanagedServer(p.Program))
		}
	}
	return behind
}

// unmanagedServer describes a running web server that the cluster does not manage. Its unit is taken to be named like its program.
func unmanagedServer(program string) readiness.Workload {
	server, _ := servers.Lookup(program)
	op := resources.Op{Resource: unmanagedPrefix + program, Agent: resources.AgentID{Class: resources.ClassSystemd, Type: program}}
	return readiness.Workload{Op: op, Server: server, Config: server.Config, Runs: true}
}

// refreshOffer starts to refresh the offer of a running server, unless that is under way. The function that it returns waits for
// the end, but only until the refresh has taken offerWait, and returns the latest offer.
func (c *Checker) refreshOffer(ctx context.Context, source offerSource) (wait func() *pages.Offer) {
	o := &c.offers
	o.mu.Lock()
	defer o.mu.Unlock()
	s := o.server(source.workload.Resource)
	if s.refreshed == nil && source.workload.Runs {
		s.refreshed, s.lastRefresh = make(chan struct{}), time.Now()
		last := *s
		go c.recoverPanic(func() {
			defer o.locked(func() { close(s.refreshed); s.refreshed = nil })
			ctx := context.WithoutCancel(ctx) // other callers wait for it too
			if time.Since(last.read) > offerLifetime || !reflect.DeepEqual(last.source, source) || !last.stamps.AreCurrent(ctx) {
				c.readOffer(ctx, s, source, last.isConfirmed)
			}
		})
	}
	refreshed, deadline := s.refreshed, s.lastRefresh.Add(offerWait)
	return func() (offer *pages.Offer) {
		if refreshed != nil {
			select {
			case <-refreshed:
			case <-ctx.Done():
			case <-time.After(time.Until(deadline)):
			}
		}
		o.locked(func() { offer = s.offer })
		return offer
	}
}

// server returns the entry of a resource. Before it adds one, it drops those that have long been out of use.
func (o *offerCache) server(resource string) *serverOffer {
	if o.servers == nil {
		o.servers = map[string]*serverOffer{}
	}
	if o.servers[resource] == nil {
		maps.DeleteFunc(o.servers, func(_ string, s *serverOffer) bool { return time.Since(s.lastRefresh) > time.Hour })
		o.servers[resource] = &serverOffer{lastRefresh: time.Now()}
	}
	return o.servers[resource]
}

func (o *offerCache) locked(run func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	run()
}

// readOffer reads a server's offer into s. The files stand in until the server's program has answered once, because that has to
// wait for the Gate. After that, a configuration which the program rejects leaves the last good offer in place.
func (c *Checker) readOffer(ctx context.Context, s *serverOffer, source offerSource, isConfirmed bool) {
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	server, err := source.machine.Open(ctx, source.workload)
	if err != nil {
		return
	}
	var offer pages.Offer
	var stamps usage.Stamps
	if !isConfirmed || !server.CanBeAsked() {
		if offer, stamps, err = server.OfferInFiles(ctx); err != nil {
			return
		}
		// A web server without sites may still run with a configuration that has gone.
		if inFiles := offer; inFiles.Sites != nil || inFiles.Certificates != nil || server.Server.Kind != servers.Web {
			c.offers.locked(func() { s.offer, s.isConfirmed = &inFiles, false })
		}
	}
	if server.CanBeAsked() {
		ask := func(ctx context.Context) { offer, stamps, err = server.Offer(ctx) }
		for !c.cfg.Gate.whenQuiet(ctx, server.Agent, ask) {
			if ctx.Err() != nil {
				return // the next refresh tries again
			}
		}
		if err == nil {
			c.offers.locked(func() { s.offer, s.isConfirmed = &offer, true })
		}
	}
	c.offers.locked(func() { s.source, s.stamps, s.read = source, stamps, time.Now() })
}
