package shell

import (
	"cmp"
	"context"
	"maps"
	"net"
	"os"
	"slices"
	"strings"

	"systole/crm/admin/change"
	"systole/crm/admin/goal"
	"systole/crm/admin/source"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/cli/tools"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/redact"
	record "systole/crm/consensus/command"
	"systole/crm/consensus/quorum"
	"systole/crm/control/pair"
	"systole/crm/planning/status"
	"systole/crm/service/cluster"
	"systole/crm/view/display"
	"systole/resources/plaintext"
)

// This file implements "crm node": standby, maintenance, attributes, fencing and removal.

func nodeNames(root *cib.Element) []string {
	var names []string
	for n := range root.Path("configuration", "nodes").Each("node") {
		names = append(names, n.Get("uname"))
	}
	return names
}

func resourceIDs(root *cib.Element) []string {
	var ids []string
	if section := root.Path("configuration", "resources"); section != nil {
		for e := range cib.All(section) {
			if cib.IsResource(e.Name()) {
				ids = append(ids, e.ID())
			}
		}
	}
	return ids
}

func didYouMean(word string, known []string) string {
	if near := plaintext.Nearest(word, known); near != "" && !slices.Contains(known, word) {
		return "; did you mean " + near + "?"
	}
	return ""
}

// mustBeNode returns the <node> element with this name or ID, or an error that suggests a similar name.
func mustBeNode(root *cib.Element, name string) (*cib.Element, error) {
	if n := change.Node(root, name); n != nil {
		return n, nil
	}
	return nil, NoSuchNode(name, nodeNames(root))
}

// NoSuchNode returns the error for an unknown node name, which suggests the most similar known one.
func NoSuchNode(name string, known []string) error {
	return exit.Errorf(exit.NoSuch, "there is no node %q%s", name, didYouMean(name, known))
}

// LocalName returns the name of this node. For a CIB file, that is the host name.
func (sh *Shell) LocalName(ctx context.Context) (string, error) {
	if !sh.Source.Live() {
		return os.Hostname()
	}
	st, err := sh.DaemonStatus(ctx)
	return st.Node, err
}

// nodesNamed returns the arguments, or this node if there are none.
func (c *Call) nodesNamed(ctx context.Context) ([]string, error) {
	if len(c.Args) > 0 {
		return c.Args, nil
	}
	name, err := c.LocalName(ctx)
	return []string{name}, err
}

// flagTargets returns the nodes that the arguments [NODE…] [reboot|forever] or --all name, and leaves only them in
// Args.
func (c *Call) flagTargets(ctx context.Context) (nodes []string, untilReboot bool, _ error) {
	if n := len(c.Args); n > 0 && (c.Args[n-1] == "reboot" || c.Args[n-1] == "forever") {
		untilReboot, c.Args = c.Args[n-1] == "reboot", c.Args[:n-1]
	}
	if all, _ := c.Flags.GetBool("all"); all {
		if len(c.Args) > 0 {
			return nil, false, NotWithAll(c.Args[0])
		}
		base, err := c.Source.Read(ctx)
		if err != nil {
			return nil, false, err
		}
		c.Args = nodeNames(base.Root())
	}
	nodes, err := c.nodesNamed(ctx)
	return nodes, untilReboot, err
}

// withNodeFlag sets a permanent attribute of some nodes.
func (c *Call) withNodeFlag(root *cib.Element, nodes []string, name, value string) (*cib.Element, error) {
	for _, node := range nodes {
		n, err := mustBeNode(root, node)
		if err != nil {
			return nil, err
		}
		root = change.SetNodeAttribute(root, n, name, value, c.Now())
	}
	return root, nil
}

// setNodeFlag returns a command that sets an attribute, such as maintenance, on nodes.
func setNodeFlag(comment, name, value string) func(context.Context, *Call) error {
	return func(ctx context.Context, c *Call) error {
		nodes, untilReboot, err := c.flagTargets(ctx)
		if err != nil {
			return err
		}
		if untilReboot {
			return c.setUntilReboot(ctx, nodes, name, value)
		}
		edit := func(root *cib.Element) (*cib.Element, error) { return c.withNodeFlag(root, nodes, name, value) }
		p := proposal{Change: source.Change{Client: "crm " + comment}, edit: edit}
		if !cib.True(value) { // see clearNodeFlag
			p.afterwards = func(root *cib.Element) *cib.Element {
				return applied(root, attributeEntries(nodes, record.AttrChange{Name: name, Delete: true}))
			}
		}
		_, err = c.store(ctx, c.Source, p)
		return err
	}
}

// setUntilReboot is [Call.setTransient] with --dry-run and -w.
func (c *Call) setUntilReboot(ctx context.Context, nodes []string, name, value string, goals ...goal.Goal) error {
	if c.opts.dryRun {
		return c.previewStatusChange(ctx, attributeEntries(nodes, record.AttrChange{Name: name, Value: value})...)
	}
	return c.runAndAwait(ctx, func() error { return c.setTransient(ctx, nodes, name, value) }, goals...)
}

// attributeEntries returns the log entries that change a transient attribute of some nodes.
func attributeEntries(nodes []string, change record.AttrChange) (all []record.Entry) {
	for _, node := range nodes {
		all = append(all, record.Entry{Kind: record.KindAttrs, Attrs: &record.Attrs{Node: node, Changes: []record.AttrChange{change}}})
	}
	return all
}

// setTransient sets an attribute that lasts until a node restarts. It changes nothing if one of the nodes is unknown.
func (c *Call) setTransient(ctx context.Context, nodes []string, name, value string) error {
	base, err := c.Source.Read(ctx)
	if err != nil {
		return err
	}
	if err := c.mustBeKnown(base.Root(), nodes); err != nil {
		return err
	}
	for _, n := range nodes {
		if err := c.runTool(ctx, "crm_attribute", tools.CrmAttribute, "-N", n, "-l", "reboot", "-n", name, "-v", value); err != nil {
			return err
		}
	}
	return nil
}

// mustBeKnown is [mustBeNode] for a transient attribute, for which a remote node need not be configured.
func (c *Call) mustBeKnown(root *cib.Element, nodes []string) error {
	s := status.Unpack(root, c.Now())
	for _, n := range nodes {
		_, err := mustBeNode(root, n)
		if _, known := s.Node(n); !known && err != nil {
			return err
		}
	}
	return nil
}

// clearNodeFlag makes the command that undoes [setNodeFlag]. It clears both the permanent and the transient attribute.
func clearNodeFlag(comment, name string) func(context.Context, *Call) error {
	clearPermanent := setNodeFlag(comment, name, "off")
	return func(ctx context.Context, c *Call) error {
		err := c.withoutWait(func() error { return clearPermanent(ctx, c) })
		if exit.Of(err) == exit.Quorum && c.transientClearSuffices(ctx, name) {
			err = nil
			if c.opts.dryRun {
				nodes, _ := c.nodesNamed(ctx) // it has just worked
				return c.previewStatusChange(ctx, attributeEntries(nodes, record.AttrChange{Name: name, Delete: true})...)
			}
		}
		if err != nil || c.opts.dryRun {
			return err
		}
		nodes, err := c.nodesNamed(ctx)
		if err != nil {
			return err
		}
		base, err := c.Source.Read(ctx)
		if err != nil {
			return err
		}
		for _, n := range nodes {
			e, err := mustBeNode(base.Root(), n)
			if err != nil {
				return err
			}
			if err := c.clearTransientFlag(ctx, base, e.Get("uname"), name); err != nil {
				return err
			}
		}
		return c.await(ctx, c.Source, base.Root())
	}
}

// transientClearSuffices reports whether clearing only the transient attribute is enough, which works without quorum. That is the case if
// this node of a two-node cluster has lost contact with its peer, and no named node has the permanent attribute set to true.
func (c *Call) transientClearSuffices(ctx context.Context, name string) bool {
	nodes, err := c.nodesNamed(ctx)
	if err != nil || !c.Source.PairWaits(ctx) {
		return false
	}
	base, err := c.Source.ReadLocal(ctx)
	if err != nil {
		return false
	}
	v := effective.Read(base.Root(), c.Now())
	return !slices.ContainsFunc(nodes, func(node string) bool {
		e := change.Node(base.Root(), node)
		return e == nil || cib.True(v.Values(e, "instance_attributes")[name])
	})
}

// clearTransientFlag deletes the transient attribute, and warns if on-fail=standby still keeps the node in standby.
func (c *Call) clearTransientFlag(ctx context.Context, base *cib.CIB, node, name string) error {
	if _, set := maps.Collect(record.RecordOf(base, node).Attributes())[name]; set {
		if err := c.runTool(ctx, "crm_attribute", tools.CrmAttribute, "-N", node, "-l", "reboot", "-n", name, "--delete"); err != nil {
			return err
		}
		c.Info("%s: the temporary %s setting was removed too; otherwise it would have stayed in effect until the node's next restart", node, name)
	}
	for _, n := range status.Unpack(base.Root(), c.Now()).Nodes {
		if n.Name == node && n.StandbyOnFail && name == "standby" {
			c.Warn("%s stays in standby: a resource with on-fail=standby has failed there; clear the failure with crm resource cleanup", node)
		}
	}
	return nil
}

// nodeAttribute makes the command attribute, status-attr or utilization. kind holds the options for crm_attribute.
func nodeAttribute(kind ...string) func(context.Context, *Call) error {
	return func(ctx context.Context, c *Call) error {
		node, verb, name := c.Args[0], c.Args[1], c.Args[2]
		args := append(slices.Clone(kind), "--node", node, "--name", name)
		switch {
		case verb == "set" && len(c.Args) == 4 && c.Args[3] != "":
			args = append(args, "--update="+c.Args[3])
		case verb == "delete" && len(c.Args) == 3:
			args = append(args, "--delete")
		case verb == "show" && len(c.Args) == 3:
			return c.runTool(ctx, "crm_attribute", tools.CrmAttribute, append(args, "--query")...)
		default:
			return exit.Errorf(exit.Usage, "expected NODE set NAME VALUE, NODE delete NAME, or NODE show NAME")
		}
		return c.runToolAndAwait(ctx, "crm_attribute", tools.CrmAttribute, args...)
	}
}

func nodeShow(ctx context.Context, c *Call) error {
	base, err := c.Source.ReadLocal(ctx)
	if err != nil {
		return err
	}
	names := c.Args
	if len(names) == 0 {
		names = nodeNames(base.Root())
	}
	for _, name := range names {
		n, err := mustBeNode(base.Root(), name)
		if err != nil {
			return err
		}
		line := n.Get("uname")
		if n.ID() != line {
			line += "(" + n.ID() + ")"
		}
		c.IO.Printf("%s: %s\n", line, cmp.Or(n.Get("type"), "member"))
		for _, f := range change.Find(n, change.Attr{Tag: "instance_attributes"}) {
			c.IO.Printf("\t%s\n", display.OneLine(f.Name+"="+redact.Value(f.Name, f.Value)))
		}
	}
	return nil
}

// pacemakersCIB is the path of Pacemaker's CIB. crmsh's report runs "crm node server" on that file. Systole has no such
// file, so the daemon is asked instead.
const pacemakersCIB = "/var/lib/pacemaker/cib/cib.xml"

func nodeServer(ctx context.Context, c *Call) ([]nodeAddress, error) {
	base, err := c.Source.ReadLocal(ctx)
	if c.Source.Place().Path == pacemakersCIB && exit.Of(err) == exit.NoSuch {
		base, err = source.At(source.Place{Kind: source.Live, Path: c.IO.Getenv("SYSTOLE_SOCKET")}, c.IO.Getenv).ReadLocal(ctx)
	}
	if err != nil {
		return nil, err
	}
	names := c.Args
	if len(names) == 0 {
		names = nodeNames(base.Root())
	}
	addresses := map[string]string{}
	if st, err := c.DaemonStatus(ctx); err == nil {
		for _, n := range st.Nodes {
			addresses[n.Name], _, _ = net.SplitHostPort(n.Address)
		}
	}
	var all []nodeAddress
	for _, name := range names {
		all = append(all, nodeAddress{name, addresses[name]})
	}
	return all, nil
}

func printAddresses(c *Call, all []nodeAddress) error {
	for _, a := range all {
		c.IO.Println(cmp.Or(a.Address, a.Node))
	}
	return nil
}

// nodeFence asks the cluster to fence a node, by setting the node's transient attribute "terminate".
func nodeFence(ctx context.Context, c *Call) error {
	peerIsLost := c.Source.PairWaits(ctx)
	read := c.Source.Read
	if peerIsLost { // there may be no DC
		read = c.Source.ReadLocal
	}
	base, err := read(ctx)
	if err != nil {
		return err
	}
	if _, err := mustBeNode(base.Root(), c.Args[0]); err != nil {
		return err
	}
	// A request that cannot be carried out would stay pending, and take effect when fencing is turned on.
	switch s := status.Unpack(base.Root(), c.Now()); {
	case !s.Options.Fencing:
		return exit.Errorf(exit.Config, "stonith-enabled is false, so no node can be fenced; configure a fence device, then run crm configure property stonith-enabled=true")
	case !s.HaveFencing:
		return exit.Errorf(exit.Config, "there is no fence device; configure one (crm ra list stonith shows the agents)")
	}
	if c.Source.Live() {
		if err := c.refuseFencing(ctx, c.Args[0]); err != nil {
			return err
		}
	}
	if !c.opts.force && c.Declines("Fencing will kill everything running on "+c.Args[0]+". Continue (y/n)? ") {
		return exit.Errorf(exit.Usage, "not fenced")
	}
	if peerIsLost {
		return c.fencePeer(ctx, base.Root())
	}
	err = c.runAndAwait(ctx, func() error {
		return c.runTool(ctx, "crm_attribute", tools.CrmAttribute, "-t", "status", "-N", c.Args[0], "-n", "terminate", "-v", "true")
	}, goal.Fenced(c.Args[0]))
	if err == nil && c.Source.Live() && !c.opts.wait {
		c.Info("the cluster is fencing %s; to see the result: stonith_admin --history %[1]s", c.Args[0])
	}
	return err
}

// fencePeer runs the fence devices directly, because the scheduler fences nothing while two nodes are out of contact.
func (c *Call) fencePeer(ctx context.Context, before *cib.Element) error {
	if err := c.RefuseDryRun(); err != nil {
		return err
	}
	option := "--reboot"
	if status.Unpack(before, c.Now()).Options.FenceAction == "off" {
		option = "--fence"
	}
	if err := c.runTool(ctx, "stonith_admin", tools.StonithAdmin, option, c.Args[0]); err != nil {
		return err
	}
	c.Info("%s was fenced, and this node is now running alone", c.Args[0])
	return c.await(ctx, c.Source, before)
}

// refuseFencing returns an error if the nodes of a two-node cluster are out of contact, and node is not the peer. Without -F, it
// also returns one if fencing the node would cost the cluster its quorum.
func (c *Call) refuseFencing(ctx context.Context, node string) error {
	st, err := c.DaemonStatus(ctx)
	switch {
	case err != nil:
		return err
	case st.Pair != nil && pair.Waits(st.Pair.State) && node != st.Pair.Peer:
		return exit.Errorf(exit.Quorum, "this command cannot fence %s while the two nodes are out of contact. %s", node, st.Pair.Sentence)
	case c.opts.force:
		return nil
	}
	var voters quorum.Voters
	up := map[string]bool{}
	for _, n := range st.Nodes {
		up[n.Name] = n.Online
		if n.Voter {
			voters = append(voters, n.Name)
		}
	}
	online := func(name string) bool { return up[name] }
	if st.HasPair() || !voters.Met(online) || voters.MetWithout(node, online) {
		return nil
	}
	remedy := "add a third voting node first"
	if absent := voters.Absent(online); len(absent) > 0 {
		remedy = "bring back " + strings.Join(absent, ", ") + " first"
	}
	return exit.Errorf(exit.Unsafe, "without node %s the cluster would lose its quorum and stop all resources; %s, or fence the node anyway with crm -F", node, remedy)
}

// nodeClearstate records the administrator's confirmation that an offline node is powered off. An online node is reprobed.
func nodeClearstate(ctx context.Context, c *Call) error {
	client, err := c.Source.Client()
	if err != nil {
		return err
	}
	st, err := client.Status(ctx)
	if err != nil {
		return source.WithExitCode(err)
	}
	for _, n := range st.Nodes {
		if n.Name != c.Args[0] {
			continue
		}
		if n.Online {
			return c.runAndAwait(ctx, func() error {
				_, err := client.Resource(ctx, api.ResourceRequest{Verb: api.ResourceRefresh, Node: n.Name})
				return source.WithExitCode(err)
			})
		}
		if !c.opts.force && !isYes(c.ask("Is "+n.Name+" really down? If it is still running resources, data will be corrupted. (y/n) ")) {
			return exit.Errorf(exit.Unsafe, "not confirmed; make sure that %s is powered off, then repeat with crm -F", n.Name)
		}
		return c.runToolAndAwait(ctx, "stonith_admin", tools.StonithAdmin, "--confirm", n.Name) // it also says what is at risk
	}
	return exit.Errorf(exit.NoSuch, "there is no node %q", c.Args[0])
}

// nodeDelete takes a node out of the cluster, or out of a file.
func nodeDelete(ctx context.Context, c *Call) error {
	base, err := c.Source.Read(ctx)
	if err != nil {
		return err
	}
	for _, name := range c.Args { // none is deleted if one is misspelled; crm -F also removes a name that is not listed
		if _, err := mustBeNode(base.Root(), name); err != nil && !c.opts.force {
			return err
		}
	}
	for _, name := range c.Args {
		if c.Source.Live() {
			client, err := c.Source.Client()
			if err != nil {
				return err
			}
			err = c.runAndAwait(ctx, func() error {
				_, err := cluster.Admin{API: client}.Remove(ctx, cluster.RemoveRequest{Node: name, Force: c.opts.force})
				return source.WithExitCode(err)
			})
			if err != nil {
				return err
			}
			continue
		}
		err := c.update(ctx, "node delete", func(root *cib.Element) (*cib.Element, error) {
			n, err := mustBeNode(root, name)
			if err != nil {
				return nil, err
			}
			root = change.With(root, n, nil)
			for r := range record.RecordsIn(root) {
				if r.Name == name {
					return change.With(root, r.Element(), nil), nil
				}
			}
			return root, nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
