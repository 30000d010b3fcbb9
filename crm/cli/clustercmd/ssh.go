package clustercmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/pflag"

	"systole/crm/api/exit"
	"systole/crm/cli/shell"
	"systole/crm/config/effective"
	"systole/crm/control/forecast"
	"systole/crm/service/cluster"
)

// This file implements "crm cluster start", "stop", "run" and the like. They reach other nodes over ssh, because a
// stopped daemon cannot be asked to start.

// systoledCommands returns the commands that control systoled through systemd, and "run" and "wait_for_startup".
func systoledCommands() (list []*shell.Command) {
	for _, verb := range []struct{ name, short, done string }{
		{"start", "Start systoled", "started"},
		{"stop", "Stop systoled on nodes, after moving all resources off them", "stopped"},
		{"restart", "Restart systoled", "restarted"},
		{"enable", "Start systoled automatically at boot", "enabled"},
		{"disable", "Do not start systoled at boot", "disabled"},
	} {
		list = append(list, &shell.Command{
			Name: verb.name, Args: "[--all | NODE…]", Short: verb.short, Max: -1, Complete: shell.Nodes, Run: controlSystoled(verb.name, verb.done),
			Flags: func(fs *pflag.FlagSet) { fs.Bool("all", false, "act on all nodes at once") },
			Long:  "Runs systemctl " + verb.name + " systoled on this node, or over ssh on the named nodes.",
		})
	}
	return append(list,
		&shell.Command{Name: "run", Args: "COMMAND [NODE…]", Short: "Run a shell command on all nodes, or on the named nodes", Min: 1, Max: -1, Raw: true, Run: clusterRun, Complete: shell.ByPosition(shell.Words(), shell.Nodes),
			Long: "Other nodes are reached over ssh, which must work without a password.", Example: `crm cluster run "df -h /"`},
		&shell.Command{Name: "wait_for_startup", Args: "[SECONDS]", Short: "Wait until this node is online", Max: 1, Harmless: true, Run: waitForStartup})
}

// controlSystoled returns the command that runs "systemctl VERB systoled" on nodes. done is the verb's past participle, for
// messages.
func controlSystoled(verb, done string) func(context.Context, *shell.Call) error {
	return func(ctx context.Context, c *shell.Call) error {
		script := "systemctl " + verb + " systoled"
		if !c.Source.Live() {
			return exit.Errorf(exit.Usage, "crm is working on the file %s, not on a running cluster; to control systoled on this machine, run %s", c.Source.Place().Path, script)
		}
		all, _ := c.Flags.GetBool("all")
		if all && len(c.Args) > 0 {
			return shell.NotWithAll(c.Args[0])
		}
		m := machines{"this node", []string{"this node"}}
		if all || len(c.Args) > 0 {
			var err error
			if m, err = namedMachines(ctx, c, c.Args); err != nil {
				return err
			}
		}
		if verb == "stop" || verb == "restart" {
			// First check that ssh reaches every node. If only some nodes stopped, the others could be left without quorum.
			if err := failures(m.run(ctx, "true")); err != nil {
				return fmt.Errorf("%w\nnothing was %s; specify only the nodes that are responding, or run %s on each node", err, done, script)
			}
			if !all { // with --all, the user intends an outage
				if err := c.AskAboutOutage(ctx, forecast.ShutDown, c.Args...); err != nil {
					return err
				}
			}
		}
		results := m.run(ctx, script)
		for _, r := range results {
			if r.err == nil {
				c.IO.Printf("systoled is %s on %s.\n", done, r.node)
			}
		}
		if err := failures(results); err != nil {
			return fmt.Errorf("%w\nrun %s there", err, script)
		}
		starts := verb == "start" || verb == "restart"
		if !c.Waits() || !starts {
			return nil
		}
		if _, err := awaitOnline(ctx, c, startTimeout); err != nil {
			return err
		}
		return c.Idle(ctx)
	}
}

func clusterRun(ctx context.Context, c *shell.Call) error {
	m, err := namedMachines(ctx, c, c.Args[1:])
	if err != nil {
		return err
	}
	results := m.run(ctx, c.Args[0])
	for i, r := range results {
		for line := range strings.Lines(r.output) {
			c.IO.Printf("%s: %s\n", r.node, strings.TrimSuffix(line, "\n"))
		}
		results[i].output = "" // already printed, so keep it out of the error
	}
	return failures(results)
}

// startupWait is the default timeout of wait_for_startup, as in crmsh.
const startupWait = 10 * time.Second

func waitForStartup(ctx context.Context, c *shell.Call) error {
	within := startupWait
	if len(c.Args) > 0 {
		ms, ok := effective.Millis(c.Args[0])
		if !ok {
			return exit.Errorf(exit.Usage, "%q is not a duration; use a value such as 30s, or a number of seconds", c.Args[0])
		}
		within = time.Duration(ms) * time.Millisecond
	}
	_, err := awaitOnline(ctx, c, within)
	return err
}

// machines is a list of nodes to run a script on. self is this node, which needs no ssh.
type machines struct {
	self  string
	nodes []string
}

// namedMachines returns the named cluster members, or all members if named is empty.
func namedMachines(ctx context.Context, c *shell.Call, named []string) (machines, error) {
	members, err := allMachines(ctx, c)
	if err != nil || len(named) == 0 {
		return members, err
	}
	for _, node := range named {
		if !slices.Contains(members.nodes, node) {
			return members, shell.NoSuchNode(node, members.nodes)
		}
	}
	return machines{members.self, slices.Compact(slices.Sorted(slices.Values(named)))}, nil
}

// allMachines returns the members from the daemon or, if it does not answer, from the cluster directory.
func allMachines(ctx context.Context, c *shell.Call) (m machines, _ error) {
	if st, err := c.DaemonStatus(ctx); err == nil {
		m.self = st.Node
		for _, n := range st.Nodes {
			m.nodes = append(m.nodes, n.Name)
		}
	} else {
		cfg, err := daemonConf(c)
		if err != nil {
			return m, err
		}
		dir, err := cluster.OpenDir(cfg.ClusterDir)
		if err != nil {
			return m, err
		}
		m.self = dir.Identity().Node
		for _, member := range dir.Members() {
			m.nodes = append(m.nodes, member.Name)
		}
	}
	m.nodes = slices.Compact(slices.Sorted(slices.Values(append(m.nodes, m.self))))
	return m, nil
}

// result is the outcome of a script on one node.
type result struct {
	node, output string
	err          error
}

// run runs a script on all the machines at once.
func (m machines) run(ctx context.Context, script string) []result {
	results := make([]result, len(m.nodes))
	var all sync.WaitGroup
	for i, node := range m.nodes {
		cmd := exec.CommandContext(ctx, "ssh", "-o", "BatchMode=yes", "-o", "ConnectTimeout=10", "--", node, script)
		if node == m.self {
			cmd = exec.CommandContext(ctx, "/bin/sh", "-c", script)
		}
		all.Go(func() {
			output, err := cmd.CombinedOutput()
			results[i] = result{node, string(bytes.TrimRight(output, "\r\n")), err}
		})
	}
	all.Wait()
	return results
}

// failures returns an error with a line for each node on which the script failed, or nil.
func failures(results []result) error {
	var all []error
	for _, r := range results {
		if r.err != nil {
			all = append(all, errors.New(strings.TrimSuffix(fmt.Sprintf("%s: %v: %s", r.node, r.err, r.output), ": ")))
		}
	}
	return errors.Join(all...)
}
