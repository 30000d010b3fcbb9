package shell

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"systole/crm/cib"
	"systole/crm/cli/change"
	"systole/crm/cli/source"
	"systole/crm/cli/tools"
	"systole/crm/cli/tools/ipvsadm"
	"systole/crm/exit"
	"systole/crm/service/lvs"
)

// lvsCommands are those of the level lvs.
func lvsCommands() []*command {
	return []*command{
		{name: "list", args: "[-n] [--stats|--rate|-c|--timeout|--daemon|--thresholds] [-o json]", short: "List this node's IPVS table, connections or timeouts", flags: lvsListFlags, shows: showsBeside(lvsList, lvsTable),
			long: "The output has the same format as ipvsadm's. Names are resolved unless -n is given.", example: "crm lvs list -n\ncrm lvs list -n -c\ncrm lvs list -o json"},
		{name: "save", args: "[-n]", short: "Print this node's IPVS table in the format that crm lvs restore reads", flags: numericFlag, harmless: true, run: lvsSave, example: "crm lvs save -n > table"},
		{name: "restore", args: "[FILE]", short: "Load a saved IPVS table from a file or standard input", max: 1, run: lvsRestore, long: "If the loaded table changes a virtual service that one of the cluster's directors manages, that director reverts the change."},
		{name: "zero", args: "[tcp|udp|sctp|fwmark SERVICE]", short: "Reset the counters of this node's IPVS table", max: 2, run: lvsZero, complete: words("tcp", "udp", "sctp", "fwmark"), example: "crm lvs zero\ncrm lvs zero tcp 192.0.2.10:80"},
		{name: "status", args: "[RESOURCE] [-o json]", short: "Show the state of each director's real servers, and why they are in that state", max: 1, shows: shows(lvsStatus, tellDirectors), complete: theResources,
			long: "Directors on this node are listed first. If you specify RESOURCE, only that director is queried, and only on this node. Such a query requires root, and works even if systoled is not running.", example: "crm lvs status\ncrm lvs status -o json"},
		{name: "nodes", args: "[-o json]", short: "Show each node's weight or drain state, and why it was set", shows: shows(lvsNodes, tellWeights)},
		{name: "drain", args: "NODE… [reboot|forever]", short: "Drain nodes: directors send them no new connections", min: 1, max: -1, changes: true, run: nodeSwitch("lvs drain", lvs.AttrDrain, "true"), complete: theNodes,
			long: "Existing connections continue. The node stays drained, even across reboots, until you run crm lvs undrain. With the keyword reboot, it stays drained only until its next reboot.", example: "crm lvs drain web-1"},
		{name: "undrain", args: "NODE…", short: "Let directors send new connections to drained nodes again", min: 1, max: -1, changes: true, run: lvsUndrain, complete: theNodes},
		{name: "weight", args: "NODE NUMBER|-", short: "Override a node's weight; a weight of \"-\" restores the configured weight", min: 2, max: 2, raw: true, changes: true, run: lvsWeight, complete: theNodes, example: "crm lvs weight web-1 50\ncrm lvs weight web-1 -"},
		{name: "doctor", args: "[--local [--questions FILE]] [-o json]", short: "Diagnose load balancing problems on all nodes", flags: lvsDoctorFlags, shows: doctorShows(),
			long: "The command checks the addresses, settings, routes and kernel modules of every node. It also checks which hosts on each node's networks answer for the virtual IPs, and connects to the virtual services from nodes that can act as clients. " +
				"The expected setup is read from the IPVS tables of the active directors. Nothing is changed. The exit status is 0 if no problem is found, and 113 otherwise.",
			example: "crm lvs doctor\ncrm lvs doctor -o json"},
		{name: "feed", internal: true, short: "Print the node weights, and print them again after every change (used by directors)", harmless: true, run: lvsFeed,
			long: "Each update is a list of lines of the form NODE WEIGHT, followed by an empty line. WEIGHT is a number, the word \"drain\", or \"-\" for the configured weight."},
		{name: "tell", internal: true, args: "RESOURCE", min: 1, max: 1, short: "Pass changes in real server state to the cluster's alerts (used by directors)", run: lvsTell,
			long:    "Reads one JSON object per line from standard input, with the keys time, service, server (omitted for a quorum change), up and reason.",
			example: `echo '{"time": "2026-01-31T12:00:00Z", "service": "tcp 192.0.2.10:80", "server": "10.0.0.11:80", "up": false}' | crm lvs tell director`},
	}
}

func numericFlag(fs *pflag.FlagSet) {
	fs.BoolP("numeric", "n", false, "print numeric addresses and ports instead of names")
}

// lvsViews are the views of list, by ipvsadm's long options.
var lvsViews = []struct{ name, short, help string }{
	{"stats", "", "show traffic counters"}, {"rate", "", "show traffic rates per second"}, {"connection", "c", "list the connections"}, {"timeout", "", "show the connection timeouts"},
	{"daemon", "", "show the connection sync daemons"}, {"thresholds", "", "show the connection thresholds of the real servers"},
	{"persistent-conn", "", "show persistent connection counts"}, {"exact", "", "print exact values instead of rounded ones"},
}

func lvsListFlags(fs *pflag.FlagSet) {
	numericFlag(fs)
	for _, v := range lvsViews {
		fs.BoolP(v.name, v.short, false, v.help)
	}
}

func lvsTable(ctx context.Context, c *call) (ipvsadm.State, error) {
	conns, _ := c.flags.GetBool("connection")
	return ipvsadm.OnThisNode(ctx).State(conns)
}

func lvsList(ctx context.Context, c *call) error {
	args := []string{"--list"}
	c.flags.Visit(func(f *pflag.Flag) {
		if f.Name != "output" {
			args = append(args, "--"+f.Name)
		}
	})
	return c.ipvsadm(ctx, c.io.In, args...)
}

// ipvsadm runs the program with its exit status made one of crm's.
func (c *call) ipvsadm(ctx context.Context, in io.Reader, args ...string) error {
	stdio := *c.io
	stdio.Name, stdio.In = "crm lvs", in
	if code := ipvsadm.OnThisNode(ctx).Run(&stdio, args); code != 0 {
		return exit.With(ipvsadm.CRMExit(code), errTold)
	}
	return nil
}

func lvsSave(ctx context.Context, c *call) error {
	args := []string{"--save"}
	if n, _ := c.flags.GetBool("numeric"); n {
		args = append(args, "-n")
	}
	return c.ipvsadm(ctx, c.io.In, args...)
}

func lvsRestore(ctx context.Context, c *call) error {
	if len(c.args) == 0 {
		c.args = []string{"-"}
	}
	text, err := readInput(c, c.args[0])
	if err != nil {
		return err
	}
	return c.ipvsadm(ctx, bytes.NewReader(text), "--restore")
}

func lvsZero(ctx context.Context, c *call) error {
	args := []string{"--zero"}
	if len(c.args) > 0 {
		option, ok := map[string]string{"tcp": "-t", "udp": "-u", "sctp": "--sctp-service", "fwmark": "-f"}[c.args[0]]
		if !ok || len(c.args) != 2 {
			return exit.Errorf(exit.Usage, "expected tcp, udp or sctp ADDRESS:PORT, or fwmark NUMBER")
		}
		args = append(args, option, c.args[1])
	}
	return c.ipvsadm(ctx, c.io.In, args...)
}

// lvsNodes are the weights the cluster gives to nodes.
func lvsNodes(ctx context.Context, c *call) ([]lvs.Weight, error) {
	base, err := c.src.ReadLocal(ctx)
	if err != nil {
		return nil, err
	}
	return lvs.Weights(base.Root(), c.now()), nil
}

func tellWeights(c *call, ws []lvs.Weight) error {
	for _, w := range ws {
		c.io.Println(strings.TrimSpace(fmt.Sprintf("%s %s %s", w.Node, w, w.Why)))
	}
	return nil
}

// lvsUndrain takes away what drain set, permanent and until the next reboot.
func lvsUndrain(ctx context.Context, c *call) error {
	err := c.unawaited(func() error { return c.update(ctx, "lvs undrain", c.without(lvs.AttrDrain, c.args)) })
	if err != nil || c.set.dryRun {
		return err
	}
	return c.awaiting(ctx, func() error {
		for _, n := range c.args {
			if err := c.tool(ctx, "crm_attribute", tools.CrmAttribute, "-N", n, "-l", "reboot", "-n", lvs.AttrDrain, "-D"); err != nil {
				return err
			}
		}
		return nil
	})
}

// without edits nodes: they lose a permanent attribute.
func (c *call) without(name string, nodes []string) func(*cib.Element) (*cib.Element, error) {
	return func(root *cib.Element) (*cib.Element, error) {
		for _, node := range nodes {
			n, err := mustBeNode(root, node)
			if err != nil {
				return nil, err
			}
			root = change.With(root, n, change.DeleteAll(n, change.NodeAttr(n.ID(), name, false)))
		}
		return root, nil
	}
}

func lvsWeight(ctx context.Context, c *call) error {
	node, text := c.args[0], c.args[1]
	if text == "-" {
		return c.update(ctx, "lvs weight", c.without(lvs.AttrWeight, []string{node}))
	}
	if !lvs.ValidWeight(text) {
		return exit.Errorf(exit.Usage, "%q is not a valid weight: expected a number from 0 to %d, or \"-\" for the configured weight", text, lvs.MaxWeight)
	}
	c.args = []string{node}
	return nodeSwitch("lvs weight", lvs.AttrWeight, text)(ctx, c)
}

// feedRest is the least time between two looks at the CIB: a busy cluster commits more often.
const feedRest = 100 * time.Millisecond

// lvsFeed prints the table of weights, and again whenever it has changed. On a
// file it prints it once.
func lvsFeed(ctx context.Context, c *call) error {
	var said string
	say := func() error {
		ws, err := lvsNodes(ctx, c)
		if err != nil {
			return err
		}
		var b strings.Builder
		if err := lvs.WriteTable(&b, ws); err != nil || b.String() == said {
			return err
		}
		said = b.String()
		_, err = fmt.Fprint(c.io.Out, said)
		return err
	}
	if !c.src.Live() {
		return say()
	}
	client, err := c.src.Client()
	if err != nil {
		return err
	}
	for _, err := range client.Watch(ctx, 0) {
		if err != nil {
			return source.Coded(err)
		}
		if err := say(); err != nil {
			return err
		}
		rest := time.NewTimer(feedRest)
		select {
		case <-rest.C:
		case <-ctx.Done():
			rest.Stop()
			return context.Cause(ctx)
		}
	}
	return nil
}
