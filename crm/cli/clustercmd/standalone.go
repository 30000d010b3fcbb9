package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"golang.org/x/sys/unix"

	"systole/agents"
	"systole/agents/ocf"
	"systole/agents/support/guard"
	"systole/agents/vip"
	"systole/conf"
	"systole/crm/api/exit"
	"systole/crm/cli/shell"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/config/redact"
	"systole/crm/consensus/store"
	"systole/crm/control/catalog"
	"systole/crm/control/division"
	"systole/crm/planning/scheduler/placement"
	"systole/crm/planning/status"
	"systole/crm/readiness"
	"systole/crm/service/cluster"
	"systole/crm/service/secret"
	"systole/resources"
)

// This file implements "crm cluster standalone", the emergency tool that starts and stops services by running their
// agents directly. It refuses to work while systoled runs, and nothing monitors or fences what it starts.

func standaloneCommand() *shell.Command {
	return &shell.Command{
		Name: "standalone", Args: "show | start | stop [SERVICE] [--yes]", Min: 1, Max: 2,
		Shows: shell.ShowsSeparately(clusterStandalone, standaloneSteps),
		Short: "Show, start or stop services on this machine, while systoled is stopped",
		Long: "The command uses the configuration that this node has stored, and without a name all services that may run on it. " +
			"Nothing is monitored, and nothing keeps another machine from starting the same service. " +
			"A start is refused while another host answers for a virtual IP; crm -F overrides that.",
		Flags:   func(fs *pflag.FlagSet) { fs.Bool("yes", false, "confirm that no other machine runs the service") },
		Example: "crm cluster standalone start site",
	}
}

// standalonePlan holds the agent operations to run, and the directories of this node.
type standalonePlan struct {
	ops    []resources.Op
	dir    *cluster.Dir
	runDir string
	// complete is true if the operations cover all services, and the stored configuration is undamaged.
	complete bool
}

func planStandalone(c *shell.Call) (p standalonePlan, err error) {
	verb, names := c.Args[0], c.Args[1:]
	if !slices.Contains([]string{"show", "start", "stop"}, verb) {
		return p, exit.Errorf(exit.Usage, "expected show, start or stop, not %q", verb)
	}
	if os.Geteuid() != 0 {
		return p, exit.Errorf(exit.InsufficientPriv, "only root may read the stored configuration; use sudo")
	}
	cfg, err := daemonConf(c)
	if err != nil {
		c.Warn("using the default directories: %v", err)
		cfg = conf.Default()
	}
	if pid, runs := daemonOrDeputy(cfg.RunDir); runs {
		return p, exit.Errorf(exit.Unsafe, "nothing was done, because systoled or its deputy is running (process %d); "+
			"run \"crm maintenance on\" if that works, and \"systemctl disable --now systoled\" on all nodes, "+
			"and wait until that process has exited", pid)
	}
	p.dir, p.runDir = cluster.OpenDamagedDir(cfg.ClusterDir), cfg.RunDir
	stored, damage := store.ReadCIB(p.dir.StorePath())
	if damage != nil {
		c.Warn("the configuration may be outdated or incomplete, so prefer another node: %v", damage)
	}
	p.complete = len(names) == 0 && damage == nil
	p.ops, err = standaloneOps(stored.Root(), c.Now(), p.dir.Identity().Node, verb, names)
	return p, err
}

func clusterStandalone(ctx context.Context, c *shell.Call) error {
	p, err := planStandalone(c)
	if err != nil {
		return err
	}
	vault := secret.Read(secret.Dir(p.dir.Path()), p.dir.VaultKeys())
	switch c.Args[0] {
	case "start":
		if err := confirmAlone(ctx, c, p.ops); err != nil {
			return err
		}
		if err := removeRuntimeState(p.runDir); err != nil {
			return err
		}
		return runOps(ctx, c, vault, p.ops)
	case "stop":
		if err := runOps(ctx, c, vault, p.ops); err != nil || !p.complete {
			return err
		}
		return removeRuntimeState(p.runDir)
	}
	for _, op := range p.ops {
		c.IO.Println(stepOf(op).String())
	}
	return nil
}

// standaloneSteps is the JSON of "show".
func standaloneSteps(_ context.Context, c *shell.Call) (steps []StandaloneStep, _ error) {
	if c.Args[0] != "show" {
		return nil, exit.Errorf(exit.Usage, "nothing was done, because only show has JSON output")
	}
	p, err := planStandalone(c)
	for _, op := range p.ops {
		steps = append(steps, stepOf(op))
	}
	return steps, err
}

// removeRuntimeState removes the daemon's runtime state. When the daemon starts again, the cluster then probes this node's resources
// as after a boot, and so finds what was started or stopped by hand.
func removeRuntimeState(runDir string) error {
	for _, name := range []string{conf.LeaseFile, conf.RecordFile} {
		if err := os.RemoveAll(filepath.Join(runDir, name)); err != nil {
			return err
		}
	}
	return nil
}

// daemonOrDeputy returns the process that holds the lock on this node's resources. That is systoled, or its deputy: the helper
// process that guards the resources while systoled is down. If the lock cannot be queried, runs is true.
func daemonOrDeputy(runDir string) (pid int32, runs bool) {
	f, err := os.Open(filepath.Join(runDir, conf.DeputyFile))
	if err != nil {
		return 0, false
	}
	defer f.Close()
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	err = unix.FcntlFlock(f.Fd(), unix.F_GETLK, &lock)
	return lock.Pid, err != nil || lock.Type != unix.F_UNLCK
}

// standaloneOps returns the agent operations for the named services, in order: stops if verb is "stop", and otherwise starts and
// promotions. No names means all services.
func standaloneOps(root *cib.Element, now time.Time, node, verb string, names []string) (ops []resources.Op, _ error) {
	s := status.Unpack(root, now)
	if _, isFarm := catalog.FarmOf(s); isFarm && verb == "start" {
		return nil, exit.Errorf(exit.Unimplemented, "nothing was started: a farm needs the cluster; repair systoled")
	}
	var ids, known []string
	barred := barredOn(s, node)
	for _, service := range catalog.Read(s) {
		known = append(known, service.Name)
		for _, r := range service.Primitives() {
			chosen := len(names) == 0 || slices.Contains(names, service.Name)
			isNamed := len(names) > 0 // a name overrules a ban, as when the other machine is the one that is broken
			wanted := verb == "stop" || !s.IsDisabled(r.Index) && (isNamed || !barred[r.BaseID])
			if chosen && wanted && !slices.Contains(ids, r.BaseID) {
				ids = append(ids, r.BaseID)
			}
		}
	}
	if ids == nil {
		return nil, exit.Errorf(exit.NoSuch, "no such service is enabled in the stored configuration, which has: %s",
			cmp.Or(strings.Join(known, ", "), "none"))
	}
	view := s.Evaluator().View
	if ids = withDependencies(division.Read(view), ids, verb); len(ids) == 0 {
		return nil, exit.Errorf(exit.Unsafe, "nothing was stopped, because another service needs this one; "+
			"leave out the name to stop all services")
	}
	readiness.Read(root, now).SortByStart(ids)
	actions := []resources.Action{resources.ActionStart, resources.ActionPromote}
	if verb == "stop" {
		slices.Reverse(ids)
		actions = []resources.Action{resources.ActionStop}
	}
	for _, id := range ids {
		r, _ := view.Resource(id)
		for _, action := range actions {
			if action != resources.ActionPromote || view.Promotable(r) {
				ops = append(ops, configuredOp(view, r, action, node))
			}
		}
	}
	return ops, nil
}

// barredOn returns the primitives that a ban keeps from a node, or that lack their ticket, with all that depends on them.
func barredOn(s *status.Status, node string) map[string]bool {
	barred := map[string]bool{}
	n, known := s.Node(node)
	eligible := placement.Eligible(s)
	for i := range s.Resources {
		if r := &s.Resources[i]; known && r.Kind == model.Primitive && !eligible.Allows(r.Index, n.Index) {
			barred[r.BaseID] = true
		}
	}
	view := s.Evaluator().View
	for dependency := range s.Source.Path("configuration", "constraints").Each("rsc_ticket") {
		isGranted := slices.ContainsFunc(s.Tickets, func(t status.Ticket) bool { return t.ID == dependency.Get("ticket") && t.Granted && !t.Standby })
		for e := range cib.All(dependency) {
			id := e.Get("rsc")
			if e.Name() == "resource_ref" {
				id = e.ID()
			}
			if r, configured := view.Resource(id); configured && !isGranted {
				for _, primitive := range division.PrimitivesIn(r.Resource) {
					barred[primitive] = true
				}
			}
		}
	}
	needs := division.Read(view).Needs
	withDependents := maps.Clone(barred)
	for id := range needs {
		for needed := range needs.From(division.IDs{id: true}) {
			withDependents[id] = withDependents[id] || barred[needed]
		}
	}
	return withDependents
}

// withDependencies adds the dependencies of ids for a start. For a stop, it removes those that other services still need.
func withDependencies(d division.Dependencies, ids []string, verb string) []string {
	chosen := d.Where(func(r effective.Resource) bool { return slices.Contains(ids, r.ID) })
	if verb == "stop" {
		stillNeeded := d.Needs.From(d.Where(func(r effective.Resource) bool { return !chosen[r.ID] }))
		return slices.DeleteFunc(ids, func(id string) bool { return stillNeeded[id] })
	}
	for _, id := range slices.Sorted(maps.Keys(d.Needs.From(chosen))) {
		if !chosen[id] {
			ids = append(ids, id)
		}
	}
	return ids
}

func configuredOp(view *effective.View, r effective.Resource, action resources.Action, node string) resources.Op {
	op, on := view.Op(r.Resource, string(action), 0, false), view.Node(node)
	params := view.Params(r, on)
	maps.Copy(params, view.OpParams(op.Config, on))
	return resources.Op{Resource: r.ID, Instance: r.ID, Agent: r.Agent(), Action: action, Node: node,
		Params: params, Meta: map[string]string{}, Timeout: op.Timeout()}
}

// StandaloneStep is one operation of a start without the daemon.
type StandaloneStep struct {
	// Action is start or promote.
	Action resources.Action `json:"action"`
	// Resource is the ID of the primitive.
	Resource string `json:"resource"`
	// Agent is its agent, such as ocf:systole:IPaddr2.
	Agent string `json:"agent"`
	// Parameters are those of the agent, without secrets.
	Parameters map[string]string `json:"parameters"`
}

func stepOf(op resources.Op) StandaloneStep {
	secrets := redact.Among(op.Params, nil)
	params := maps.Clone(op.Params)
	maps.DeleteFunc(params, func(_, value string) bool { return slices.Contains(secrets, value) })
	return StandaloneStep{Action: op.Action, Resource: op.Resource, Agent: op.Agent.String(), Parameters: params}
}

func (s StandaloneStep) String() string {
	words := []string{string(s.Action), s.Resource, s.Agent}
	for _, name := range slices.Sorted(maps.Keys(s.Parameters)) {
		words = append(words, name+"="+s.Parameters[name])
	}
	return strings.Join(words, " ")
}

// confirmAlone refuses a start if a service is known to run elsewhere, and otherwise asks the administrator.
func confirmAlone(ctx context.Context, c *shell.Call, ops []resources.Op) error {
	for _, op := range ops {
		if op.Agent.Type != "IPaddr2" || c.Force() {
			continue
		}
		if taken, _ := vip.Claimed(ctx, op.Params); taken { // silence does not prove that the address is free, so the user is asked below
			return exit.Errorf(exit.Unsafe, "nothing was started, because another host answers for %s; "+
				"run \"crm cluster standalone stop\" on the other nodes first", op.Params["ip"])
		}
	}
	return c.Confirm(ctx, "Data is damaged if two machines use it. Is every other node off, "+
		"or are both systoled and the service stopped there? (yes/no) ")
}

// unguarded replaces the daemon's guard, which blocks a virtual IP when its lease expires. No lease is renewed here, so
// Protect unblocks the address instead.
type unguarded struct{ guard.Leftover }

func (g unguarded) Protect(ctx context.Context, device, addr string) error {
	return g.Free(ctx, device, addr)
}

// runOps runs the agents in this process, and stops at the first operation that fails.
func runOps(ctx context.Context, c *shell.Call, vault *secret.Vault, ops []resources.Op) error {
	registry := agents.New(agents.Config{OCF: ocf.Config{SbinDir: ocf.ToolDir()}, Guard: unguarded{},
		Attribute: func(context.Context, string, string, time.Duration) error { return nil }})
	defer registry.Close()
	lookup := secret.NewServer(secret.ServerOptions{
		Vault: vault, Members: func() []cluster.Member { return nil }, Log: slog.New(slog.DiscardHandler),
	}).Agents(registry.Lookup)
	for _, op := range ops {
		agent, err := lookup(op.Agent)
		if err != nil {
			return exit.With(exit.Unavailable, err)
		}
		bounded, cancel := context.WithTimeout(ctx, op.Timeout)
		res := agent.Execute(bounded, op)
		cancel()
		if res.Status != resources.StatusDone || res.Code != resources.OK {
			return exit.Errorf(exit.Error, "the %s of %s failed: %s; fix the cause, and repeat the command",
				op.Action, op.Resource, cmp.Or(res.Reason, res.Output, fmt.Sprint("exit status ", res.Code)))
		}
		c.IO.Printf("%s %s: done\n", op.Action, op.Resource)
	}
	return nil
}
