// Package mountguard keeps a service from running on the local files beneath the mount point of the cluster's file system.
// For example, a database that starts at boot would otherwise use the local /var/lib/mysql instead of the shared one.
//
// It has systemd skip such a start, and it ends a server that runs anyway before the file system is mounted over it.
// It never writes to the CIB. See DESIGN.md.
package mountguard

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"systole/agents/systemd"
	"systole/crm/config/cib"
	"systole/crm/readiness"
	"systole/resources"
	"systole/resources/executor"
)

// Lookup finds a resource agent by its ID. It has the type of executor.Config.Lookup.
type Lookup = func(resources.AgentID) (resources.Agent, error)

// Node is what the Guard needs from the running node.
type Node interface {
	resources.Lease
	CIB() *cib.CIB
	Changed() <-chan struct{}     // is closed by the next change of the CIB
	CatchUp(context.Context)      // waits until CIB has every committed change
	Manages(instance string) bool // false in maintenance, and for an unmanaged resource
	Active() []*executor.Active   // the resources that the executor has on this node
	// Departed reports whether the node has left its cluster, or was removed from it.
	Departed() bool
}

// Config is what a [Guard] needs.
type Config struct {
	Name, StateDir string
	Node           Node
	Lookup         Lookup
	Systemd        systemd.Config
	Log            *slog.Logger
}

// Guard keeps this node's services from using the local files beneath the cluster's mount points. The executor must get its
// agents from [Guard.Lookup]. Call [Guard.Run] once to maintain systemd's drop-ins. A Guard is safe for concurrent use.
type Guard struct {
	cfg Config

	reading sync.Mutex               // held while known is recomputed
	known   atomic.Pointer[services] // the cache of the method services
	dropIns chan *systemd.Guards     // holds one value, and serves as a lock whose wait can be cancelled
	fault   atomic.Pointer[error]    // the result of the last update of the drop-ins
}

// services are the services of one configuration, with their units and mounts.
type services struct {
	all     []readiness.Service
	units   []string        // the systemd unit of each service in all
	guarded map[string]bool // the units that depend on a file system
	config  *cib.Element    // the configuration that the other fields were read from
}

// New makes a Guard. It does not use the Node yet.
func New(cfg Config) *Guard {
	g := &Guard{cfg: cfg, dropIns: make(chan *systemd.Guards, 1)}
	g.known.Store(&services{})
	g.dropIns <- &systemd.Guards{Config: cfg.Systemd, Owner: cfg.StateDir}
	return g
}

// services returns the services of the current configuration. The result is cached until the configuration changes.
func (g *Guard) services() (s *services) {
	g.reading.Lock()
	defer g.reading.Unlock()
	doc := g.cfg.Node.CIB()
	if cached := g.known.Load(); cached.config == doc.Configuration() {
		return cached
	}
	s = &services{config: doc.Configuration(), guarded: map[string]bool{}}
	defer g.known.Store(s)
	defer func() { // this runs parts of the scheduler, whose panic must not end the daemon
		if panicked := recover(); panicked != nil {
			g.cfg.Log.Error("cannot find the services that need a file system; this is a bug in Systole, please report it", "err", panicked)
		}
	}()
	if readiness.HasServices(doc.Root(), time.Now()) {
		s.all = readiness.Read(doc.Root(), time.Now()).Services(g.cfg.Name)
	}
	for _, service := range s.all {
		s.units = append(s.units, service.Unit())
		if service.Unit() != "" && service.Mounts != nil {
			s.guarded[service.Unit()] = true
		}
	}
	return s
}

// find returns the service of a resource instance, or the zero value if the resource is not a service.
func (s *services) find(instance string) readiness.Service {
	for _, service := range s.all {
		if service.Probe.Resource == baseID(instance) {
			return service
		}
	}
	return readiness.Service{}
}

func baseID(instance string) string {
	id, _, _ := strings.Cut(instance, ":")
	return id
}

// active returns the executor's record of a resource, or nil if the resource is stopped here.
func (g *Guard) active(resource string) *executor.Active {
	for _, a := range g.cfg.Node.Active() {
		if baseID(a.ID) == resource {
			return a
		}
	}
	return nil
}

// runs reports whether the cluster has started a resource here, or has found it running.
func (g *Guard) runs(resource string) bool {
	a := g.active(resource)
	return a != nil && a.Role >= executor.RoleStarted
}

func (g *Guard) inFlight(resource string, action resources.Action) bool {
	a := g.active(resource)
	return a != nil && a.InFlight == action
}

// mountsHere reports whether the cluster has a file system on this node, or is mounting it.
func (g *Guard) mountsHere(m readiness.Mount) bool {
	a := g.active(m.Resource)
	return a != nil && readiness.MountPoint(a.Op.Agent, a.Op.Params) == m.Dir
}

// Strays returns the units of a resource that run here without the cluster's knowledge.
func (g *Guard) Strays(ctx context.Context, resource string) ([]string, error) {
	s := g.services().find(resource)
	if s.Unit() == "" || g.active(resource) != nil {
		return nil, nil
	}
	units, err := g.runningUnits(ctx, s)
	if err == nil && units == nil && g.answersProbe(ctx, s) {
		units = []string{s.Unit()}
	}
	return units, err
}

// family returns a service's unit, and the units that it activates or consists of.
func (g *Guard) family(ctx context.Context, s readiness.Service) ([]systemd.Member, error) {
	if s.Unit() == "" {
		return nil, nil
	}
	return g.cfg.Systemd.Family(ctx, s.Unit(), g.known.Load().units)
}

func (g *Guard) runningUnits(ctx context.Context, s readiness.Service) (units []string, err error) {
	family, err := g.family(ctx, s)
	if err != nil {
		return nil, fmt.Errorf("cannot tell whether %s is running: %w", s.Probe.Resource, err)
	}
	for _, m := range slices.DeleteFunc(family, func(m systemd.Member) bool { return m.Stopped }) {
		units = append(units, m.Unit)
	}
	return units, nil
}
