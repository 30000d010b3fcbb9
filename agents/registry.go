// Package agents is the registry of resource agents. It finds the agent for an id and lists the installed agents. "Native"
// agents are built into this program; "foreign" agents are scripts, systemd units and fence agents. A native agent can replace
// a missing script of the same name (its "twin"), and can itself be run as a stand-alone OCF script.
package agents

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/agents/controld"
	"systole/agents/entrance"
	"systole/agents/fence"
	"systole/agents/lsb"
	"systole/agents/mysql"
	"systole/agents/ocf"
	"systole/agents/support/netquery/silence"
	"systole/agents/support/process"
	"systole/agents/systemd"
	"systole/agents/vip"
	"systole/resources"
)

// NativeProvider is the provider of the agents built into this program.
const NativeProvider = "systole"

// Config is what agents need of the node.
type Config struct {
	// OCF, LSB, Systemd and Fence say where foreign agents are and what they may call.
	OCF     ocf.Config
	LSB     lsb.Config
	Systemd systemd.Config
	Fence   fence.Config
	// Lease is this node's time-limited permission to run resources. It is checked before every announcement of an address. Nil
	// means that the permission never ends.
	Lease resources.Lease
	// DataLease is Lease, extended by the ride-out: the time for which a node that has lost the cluster keeps its data
	// resources running. No other node touches this node's data before DataLease ends. Nil means Lease.
	DataLease resources.Lease
	// LinkPatience returns how long an active address's link may be down before its monitor fails. Nil means 0.
	LinkPatience func(resource string) time.Duration
	// Silences are the devices on which the cluster hears nobody. Nil means none.
	Silences *silence.List
	// Manages reports whether the cluster may change an instance on this node. Only then do monitors put back addresses and routes
	// that another program has removed. Nil means that they never do.
	Manages func(instance string) bool
	// NodeDown reports whether any node is proven to be down, and when to ask again. It may be nil.
	NodeDown func() (down bool, changed <-chan struct{})
	// Rollback and LeftBehind are the pair's evidence that this machine's disks are stale; see [drbd.Config]. They may be nil.
	Rollback   func() uint64
	LeftBehind func() (from, until time.Time)
	// Guard silences addresses when the lease ends; nil means there is none.
	Guard resources.AddressGuard
	// IsProxy reports whether a MAC address is a known ARP proxy for an address. It may be nil.
	IsProxy func(ip netip.Addr, mac string) bool
	// Attribute sets a transient attribute of this node, or removes it when value is "". With a delay it does so later,
	// unless the attribute is set again before. If it is nil, crm_attribute is run instead, which can delay a promotion
	// by most of a second on a busy machine.
	Attribute func(ctx context.Context, name, value string, delay time.Duration) error
	// Tool runs one of the cluster's command-line tools inside this process, which is faster. If it is nil, the program is run.
	Tool func(ctx context.Context, name string, args, env []string) process.Exit
	// Visitors sends an order of the entrance agent to the nodes concerned; see [Registry.Obey]. It may be nil.
	Visitors func(context.Context, entrance.Order) error
	// Runs reports whether a primitive is active on any working node. It may be nil.
	Runs func(primitive string) bool
	// Lockspaces does the work of controld; nil means that it cannot start.
	Lockspaces controld.Service
	// Databases lets replicated databases seed and compare their instances. It may be nil.
	Databases *mysql.Daemon
	// Log may be nil, which discards the log.
	Log *slog.Logger
	// Hide takes an operation's secrets out of a text for the log. It may be nil.
	Hide func(op resources.Op, text string) string

	waiting *vip.Waiting
	alone   bool // this process ends with the operation (see Main)
}

// Registry finds agents. It is safe for concurrent use; programs installed
// later are found without a new one.
type Registry struct {
	cfg     Config
	natives map[string]resources.Agent // by type
	waits   *deviceWaits

	mu     sync.Mutex // guards fences: a leaf cache, since each agent caches its metadata
	fences map[string]*fence.Agent
}

// New returns a registry. It opens no file or connection.
func New(cfg Config) *Registry {
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	cfg.Systemd.StateDir = cmp.Or(cfg.Systemd.StateDir, cfg.tmp())
	if cfg.Systemd.Copies == nil {
		cfg.Systemd.Copies = clonePeers{cibClient{cfg}}
	}
	cfg.Systemd.Readings, cfg.waiting = &systemd.Readings{}, &vip.Waiting{}
	cfg.Silences = cmp.Or(cfg.Silences, &silence.List{})
	waits := newDeviceWaits(cfg)
	return &Registry{cfg: cfg, natives: natives(cfg, waits), waits: waits, fences: map[string]*fence.Agent{}}
}

// Close ends what agents do in the background. It stops no resource.
func (r *Registry) Close() {
	for _, a := range r.natives {
		if c, ok := a.(interface{ Close() }); ok {
			c.Close()
		}
	}
}

// Lookup returns the agent for an id. An ocf:heartbeat, ocf:pacemaker or ocf:linbit id
// whose script is not installed but which has a native twin gets the twin; its
// metadata and results say so.
func (r *Registry) Lookup(id resources.AgentID) (resources.Agent, error) {
	switch id.Class {
	case resources.ClassOCF:
		return r.lookupOCF(id)
	case resources.ClassSystemd:
		return r.cfg.Systemd.New(id.Type)
	case resources.ClassLSB:
		scripts := r.cfg.LSB
		scripts.AwaitJob = r.cfg.Systemd.AwaitJob
		return scripts.Find(id.Type)
	case resources.ClassService:
		return r.lookupService(id.Type)
	case resources.ClassStonith:
		return r.lookupFence(id.Type)
	default:
		return nil, fmt.Errorf("agent %s: class %q is not known: use one of %s", id, id.Class, strings.Join(r.Classes(), ", "))
	}
}

// Kill kills the processes that a resource's operations have started here. ctx must identify the resource.
func (r *Registry) Kill(ctx context.Context, op resources.Op) error {
	a, _ := r.Lookup(op.Agent) // an agent that was uninstalled may have left processes too
	if unit, ok := a.(*systemd.Agent); ok {
		return unit.Kill(ctx)
	}
	return process.Kill(ctx)
}

// systemdTimeout bounds the question whether a unit exists.
const systemdTimeout = 5 * time.Second

// lookupService finds what a name means on this node: a unit, else an init script.
func (r *Registry) lookupService(name string) (resources.Agent, error) {
	ctx, cancel := context.WithTimeout(context.Background(), systemdTimeout)
	defer cancel()
	unit, err := r.cfg.Systemd.New(name)
	if err == nil {
		there, _ := unit.Installed(ctx)
		if there || ctx.Err() != nil { // no answer, as during daemon-reexec, does not prove that the unit is missing
			return unit, nil
		}
	}
	script, err := r.cfg.LSB.Find(name)
	if err != nil {
		return nil, fmt.Errorf("service %s is not installed: there is no systemd unit, and %w", name, err)
	}
	return script, nil
}

func (r *Registry) lookupFence(typ string) (*fence.Agent, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if a := r.fences[typ]; a != nil {
		return a, nil
	}
	a, err := r.cfg.Fence.Find(typ)
	if err == nil {
		r.fences[typ] = a
	}
	return a, err
}

// Fence uses a fence device once. An agent that is not here is
// StatusNotInstalled: another node may have it.
func (r *Registry) Fence(ctx context.Context, typ string, c fence.Call) resources.Result {
	a, err := r.lookupFence(typ)
	if err != nil {
		return resources.Result{Status: resources.StatusNotInstalled, Code: resources.ErrInstalled, Reason: err.Error()}
	}
	return a.Use(ctx, c)
}

func (r *Registry) lookupOCF(id resources.AgentID) (resources.Agent, error) {
	if id.Provider == NativeProvider {
		if a, ok := r.natives[id.Type]; ok {
			return a, nil
		}
		return nil, fmt.Errorf("agent %s is not one of the native agents", id)
	}
	if twin := r.Runs(id); twin != id {
		return &standIn{Agent: r.natives[twin.Type], id: twin, requested: id}, nil
	}
	script, err := r.cfg.OCF.Find(id)
	if err != nil {
		return nil, err
	}
	return script, nil
}

// Twin returns the native agent that takes the same parameters as a foreign one, if there is one.
func (r *Registry) Twin(id resources.AgentID) (resources.AgentID, bool) {
	twin := resources.AgentID{Class: resources.ClassOCF, Provider: NativeProvider, Type: id.Type}
	_, ok := r.natives[id.Type]
	foreign := id.Provider == "heartbeat" || id.Provider == "pacemaker" || id.Provider == "linbit" && id.Type == "drbd"
	return twin, ok && id.Class == resources.ClassOCF && foreign
}

// Runs returns the agent that actually runs for an id. That is the native twin if the script is not installed, or if the script
// needs Corosync (controld). Otherwise it is id itself.
func (r *Registry) Runs(id resources.AgentID) resources.AgentID {
	twin, ok := r.Twin(id)
	if !ok {
		return id
	}
	if _, err := r.cfg.OCF.Find(id); err == nil && id.Type != controld.Metadata.Name {
		return id
	}
	return twin
}

// Classes returns the classes agents can be of, sorted.
func (r *Registry) Classes() []string {
	return []string{string(resources.ClassLSB), string(resources.ClassOCF), string(resources.ClassService), string(resources.ClassStonith), string(resources.ClassSystemd)}
}

// Providers returns the providers that have the type, or all when typ is "", sorted.
func (r *Registry) Providers(typ string) []string {
	var ps []string
	for _, p := range append(r.cfg.OCF.Providers(), NativeProvider) {
		if !slices.Contains(ps, p) && (typ == "" || slices.Contains(r.types(p), typ)) {
			ps = append(ps, p)
		}
	}
	slices.Sort(ps)
	return ps
}

func (r *Registry) types(provider string) []string {
	if provider == NativeProvider {
		return Native()
	}
	return r.cfg.OCF.Types(provider)
}

// List returns the agents of a class, sorted; of one provider if that is not "".
func (r *Registry) List(class, provider string) ([]string, error) {
	var names []string
	switch resources.Class(class) {
	case resources.ClassOCF:
		ps := []string{provider}
		if provider == "" {
			ps = r.Providers("")
		}
		for _, p := range ps {
			names = append(names, r.types(p)...)
		}
	case resources.ClassLSB:
		names = r.cfg.LSB.Types()
	case resources.ClassStonith:
		names = r.cfg.Fence.Types()
	case resources.ClassSystemd, resources.ClassService:
		ctx, cancel := context.WithTimeout(context.Background(), systemdTimeout)
		defer cancel()
		units, err := r.cfg.Systemd.Types(ctx)
		if err != nil && !errors.Is(err, systemd.ErrNoSystemd) {
			return nil, err
		}
		names = units
		if class == string(resources.ClassService) {
			names = append(names, r.cfg.LSB.Types()...)
		}
	default:
		return nil, fmt.Errorf("class %q is not known: use one of %s", class, strings.Join(r.Classes(), ", "))
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// MetaData is an agent's metadata document.
func (r *Registry) MetaData(ctx context.Context, id resources.AgentID) ([]byte, error) {
	a, err := r.Lookup(id)
	if err != nil {
		return nil, err
	}
	return a.MetaData(ctx)
}

// standIn is a native agent running in the place of a script.
type standIn struct {
	resources.Agent
	id, requested resources.AgentID
}

// scriptDefaults are the defaults that a native agent has only under its script's name.
var scriptDefaults = map[string]map[string]string{
	"IPaddr2":   {"link_up": "true"},
	"nfsserver": {"nfsv4_only": "false"},
}

func (s *standIn) withDefaults(params map[string]string) map[string]string {
	all := map[string]string{}
	maps.Copy(all, params)
	for name, value := range scriptDefaults[s.id.Type] {
		all[name] = cmp.Or(all[name], value)
	}
	return all
}

func (s *standIn) note() string {
	if s.id.Type == controld.Metadata.Name {
		return fmt.Sprintf("%s needs Corosync; %s is used instead.", s.requested, s.id)
	}
	return resources.StandInNote(s.requested)
}

// MetaData returns the native agent's, with the note and the script's defaults and parameters.
func (s *standIn) MetaData(ctx context.Context) ([]byte, error) {
	doc, err := s.Agent.MetaData(ctx)
	if err != nil {
		return nil, err
	}
	m, err := resources.ParseMetadata(doc)
	if err != nil {
		return nil, err
	}
	m.Long = s.note() + " " + m.Long
	for name, value := range scriptDefaults[s.id.Type] {
		m.Parameter(name).Default = value
	}
	for _, d := range m.DifferencesFrom(s.requested) {
		if d.Ignored {
			m.Parameters = append(m.Parameters, resources.Parameter{Name: d.With, Type: resources.ParamString, Short: "Ignored", Long: d.Text + "."})
		}
	}
	return m.XML(), nil
}

// Execute runs the native agent, and notes the substitution in the output.
func (s *standIn) Execute(ctx context.Context, op resources.Op) resources.Result {
	op.Agent = s.id
	if op.Action != resources.ActionMonitor { // an instance that release 1.0.0 started without these defaults must not fail
		op.Params = s.withDefaults(op.Params)
	}
	res := s.Agent.Execute(ctx, op)
	res.Output = s.note() + "\n" + res.Output
	return res
}

// Watch calls the native agent's Watch, if it has one.
func (s *standIn) Watch(ctx context.Context, op resources.Op) bool {
	if w, ok := s.Agent.(resources.Watcher); ok {
		return w.Watch(ctx, op)
	}
	<-ctx.Done()
	return false
}
