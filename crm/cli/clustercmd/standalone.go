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
	"systole/agents/guard"
	"systole/agents/ocf"
	"systole/agents/vip"
	"systole/conf"
	"systole/crm/cib"
	"systole/crm/cli/shell"
	"systole/crm/consensus/store"
	"systole/crm/control/catalog"
	"systole/crm/effective"
	"systole/crm/exit"
	"systole/crm/redact"
	"systole/crm/service/cluster"
	"systole/crm/service/secret"
	"systole/crm/status"
	"systole/crm/view/readiness"
	"systole/resources"
)

// This file has "crm cluster standalone", which runs the agents of a service while no daemon does.

func standaloneCommand() *shell.Command {
	return &shell.Command{
		Name: "standalone", Args: "show | start | stop [SERVICE] [--yes]", Min: 1, Max: 2, Run: clusterStandalone,
		Short: "Show, start or stop services on this machine, while systoled is stopped",
		Long: "The command uses the configuration that this node has stored, and without a name all its services. " +
			"Nothing is monitored, and nothing keeps another machine from starting the same service. " +
			"A start is refused while another host answers for a virtual IP; crm -F overrides that.",
		Flags:   func(fs *pflag.FlagSet) { fs.Bool("yes", false, "confirm that no other machine runs the service") },
		Example: "crm cluster standalone start site",
	}
}

func clusterStandalone(ctx context.Context, c *shell.Call) error {
	verb := c.Args[0]
	if !slices.Contains([]string{"show", "start", "stop"}, verb) {
		return exit.Errorf(exit.Usage, "expected show, start or stop, not %q", verb)
	}
	if os.Geteuid() != 0 {
		return exit.Errorf(exit.InsufficientPriv, "only root may read the stored configuration; use sudo")
	}
	cfg, err := daemonConf(c)
	if err != nil {
		c.Warn("using the default directories: %v", err)
		cfg = conf.Default()
	}
	if pid, runs := daemonOrDeputy(cfg.RunDir); runs {
		return exit.Errorf(exit.Unsafe, "nothing was done, because systoled or its deputy is running (process %d); "+
			"run \"systemctl disable --now systoled\" on all nodes, and wait for the deputy to finish", pid)
	}
	dir := cluster.OpenDamagedDir(cfg.ClusterDir)
	stored, damage := store.ReadCIB(dir.StorePath())
	if damage != nil {
		c.Warn("the configuration may be outdated or incomplete, so prefer another node: %v", damage)
	}
	ops, err := standaloneOps(stored.Root(), c.Now(), dir.Identity().Node, verb, c.Args[1:])
	if err != nil {
		return err
	}
	vault := secret.Read(secret.Dir(cfg.ClusterDir), dir.VaultKeys())
	switch verb {
	case "start":
		if err := confirmAlone(ctx, c, ops); err != nil {
			return err
		}
		if err := forgetLastRun(cfg.RunDir); err != nil {
			return err
		}
		return runOps(ctx, c, vault, ops)
	case "stop":
		stopsAll := len(c.Args) == 1 && damage == nil
		if err := runOps(ctx, c, vault, ops); err != nil || !stopsAll {
			return err
		}
		return forgetLastRun(cfg.RunDir)
	}
	for _, op := range ops {
		c.IO.Println(describeOp(op))
	}
	return nil
}

// forgetLastRun makes the cluster probe this node when the daemon returns, as after a boot.
func forgetLastRun(runDir string) error {
	for _, name := range []string{conf.LeaseFile, conf.RecordFile} {
		if err := os.RemoveAll(filepath.Join(runDir, name)); err != nil {
			return err
		}
	}
	return nil
}

// daemonOrDeputy returns the process that is responsible for the resources of this node.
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

// standaloneOps returns the operations that stop some services, or else those that start them. No name stands for all.
func standaloneOps(root *cib.Element, now time.Time, node, verb string, names []string) (ops []resources.Op, _ error) {
	s := status.Unpack(root, now)
	if _, isFarm := catalog.FarmOf(s); isFarm && verb == "start" {
		return nil, exit.Errorf(exit.Unimplemented, "nothing was started: a farm needs the cluster; repair systoled")
	}
	var ids, known []string
	for _, service := range catalog.Read(s) {
		known = append(known, service.Name)
		for _, r := range service.Primitives() {
			chosen := len(names) == 0 || slices.Contains(names, service.Name)
			wanted := verb == "stop" || !s.IsDisabled(r.Index)
			if chosen && wanted && !slices.Contains(ids, r.BaseID) {
				ids = append(ids, r.BaseID)
			}
		}
	}
	if ids == nil {
		return nil, exit.Errorf(exit.NoSuch, "no such service is enabled in the stored configuration, which has: %s",
			cmp.Or(strings.Join(known, ", "), "none"))
	}
	readiness.Read(root, now).SortByStart(ids)
	actions := []resources.Action{resources.ActionStart, resources.ActionPromote}
	if verb == "stop" {
		slices.Reverse(ids)
		actions = []resources.Action{resources.ActionStop}
	}
	view := s.Evaluator().View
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

func configuredOp(view *effective.View, r effective.Resource, action resources.Action, node string) resources.Op {
	op, on := view.Op(r.Resource, string(action), 0, false), view.Node(node)
	params := view.Params(r, on)
	maps.Copy(params, view.OpParams(op.Config, on))
	return resources.Op{Resource: r.ID, Instance: r.ID, Agent: r.Agent(), Action: action, Node: node,
		Params: params, Meta: map[string]string{}, Timeout: op.Timeout()}
}

func describeOp(op resources.Op) string {
	words := []string{string(op.Action), op.Resource, op.Agent.String()}
	secrets := redact.Among(op.Params, nil)
	for _, name := range slices.Sorted(maps.Keys(op.Params)) {
		if !slices.Contains(secrets, op.Params[name]) {
			words = append(words, name+"="+op.Params[name])
		}
	}
	return strings.Join(words, " ")
}

// confirmAlone refuses a start if a service is known to run elsewhere, and otherwise asks the administrator.
func confirmAlone(ctx context.Context, c *shell.Call, ops []resources.Op) error {
	for _, op := range ops {
		if op.Agent.Type != "IPaddr2" || c.Force() {
			continue
		}
		if taken, _ := vip.Claimed(ctx, op.Params); taken { // silence proves nothing either, hence the question
			return exit.Errorf(exit.Unsafe, "nothing was started, because another host answers for %s; "+
				"run \"crm cluster standalone stop\" on the other nodes first", op.Params["ip"])
		}
	}
	return c.Confirm(ctx, "Data is damaged if two machines use it. Is every other node off, "+
		"or are both systoled and the service stopped there? (yes/no) ")
}

// unguarded frees an address where the daemon would guard it, because no lease will be renewed.
type unguarded struct{ guard.Leftover }

func (g unguarded) Protect(ctx context.Context, device, addr string) error {
	return g.Free(ctx, device, addr)
}

// runOps ends at the first operation that fails.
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
