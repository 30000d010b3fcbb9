package shell

import (
	"cmp"
	"context"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/cib"
	"systole/crm/cli/change"
	"systole/crm/cli/source"
	"systole/crm/cli/tools"
	"systole/crm/clitext"
	record "systole/crm/command"
	"systole/crm/control/pair"
	"systole/crm/effective"
	"systole/crm/exit"
	"systole/crm/quorum"
	"systole/crm/service/cluster"
	"systole/crm/status"
	"systole/crm/view/display"
)

// nodeNames and resourceIDs are what there is, for proposals and completion.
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
	if near := clitext.Nearest(word, known); near != "" && !slices.Contains(known, word) {
		return "; did you mean " + near + "?"
	}
	return ""
}

// node finds a node entry.
func mustBeNode(root *cib.Element, name string) (*cib.Element, error) {
	if n := change.Node(root, name); n != nil {
		return n, nil
	}
	return nil, exit.Errorf(exit.NoSuch, "there is no node %q%s", name, didYouMean(name, nodeNames(root)))
}

// localName is the node a command without one is about.
func (sh *Shell) localName(ctx context.Context) (string, error) {
	if !sh.src.Live() {
		return os.Hostname()
	}
	st, err := sh.daemonStatus(ctx)
	return st.Node, err
}

// nodesNamed are the arguments, or this node.
func (c *call) nodesNamed(ctx context.Context) ([]string, error) {
	if len(c.args) > 0 {
		return c.args, nil
	}
	name, err := c.localName(ctx)
	return []string{name}, err
}

// nodeSwitch sets an attribute of nodes. wanted is what that is to bring about on each.
func nodeSwitch(comment, name, value string, wanted ...func(node string) aim) func(context.Context, *call) error {
	return func(ctx context.Context, c *call) error {
		lifetime := ""
		if n := len(c.args); n > 0 && (c.args[n-1] == "reboot" || c.args[n-1] == "forever") {
			lifetime, c.args = c.args[n-1], c.args[:n-1]
		}
		if all, _ := c.flags.GetBool("all"); all {
			if len(c.args) > 0 {
				return notWithAll(c.args[0])
			}
			base, err := c.src.Read(ctx)
			if err != nil {
				return err
			}
			c.args = nodeNames(base.Root())
		}
		nodes, err := c.nodesNamed(ctx)
		if err != nil {
			return err
		}
		var aims []aim
		for _, w := range wanted {
			aims = append(aims, each(&nodes, w))
		}
		edit := func(root *cib.Element) (*cib.Element, error) {
			for _, node := range nodes {
				n, err := mustBeNode(root, node)
				if err != nil {
					return nil, err
				}
				root = setEverywhere(root, n, name, value, c.now())
			}
			return root, nil
		}
		if vacates := name == "standby" && cib.True(value); vacates {
			if err := c.lookFirst(ctx, edit); err != nil {
				return err
			}
		}
		if lifetime == "reboot" {
			return c.awaiting(ctx, func() error { return c.untilReboot(ctx, nodes, name, value) }, aims...)
		}
		return c.update(ctx, comment, edit, aims...)
	}
}

// notWithAll is the error for a node that is named beside --all.
func notWithAll(node string) error {
	return exit.Errorf(exit.Usage, "--all means all nodes; leave out either --all or %s", node)
}

// untilReboot sets a transient attribute of nodes, or of none if one of them is unknown.
func (c *call) untilReboot(ctx context.Context, nodes []string, name, value string) error {
	base, err := c.src.Read(ctx)
	if err != nil {
		return err
	}
	s := status.Unpack(base.Root(), c.now())
	for _, n := range nodes {
		_, err := mustBeNode(base.Root(), n)
		if _, known := s.Node(n); !known && err != nil { // a remote node need not be configured
			return err
		}
	}
	for _, n := range nodes {
		if err := c.tool(ctx, "crm_attribute", tools.CrmAttribute, "-N", n, "-l", "reboot", "-n", name, "-v", value); err != nil {
			return err
		}
	}
	return nil
}

// nodeRelease ends what [nodeSwitch] began, for a while or for good.
func nodeRelease(comment, name string) func(context.Context, *call) error {
	forGood := nodeSwitch(comment, name, "off")
	return func(ctx context.Context, c *call) error {
		err := c.unawaited(func() error { return forGood(ctx, c) })
		if exit.Of(err) == exit.Quorum && c.onlyTemporary(ctx, name) {
			err = nil
		}
		if err != nil || c.set.dryRun {
			return err
		}
		nodes, err := c.nodesNamed(ctx)
		if err != nil {
			return err
		}
		base, err := c.src.Read(ctx)
		if err != nil {
			return err
		}
		for _, n := range nodes {
			e, err := mustBeNode(base.Root(), n)
			if err != nil {
				return err
			}
			if err := c.releaseNow(ctx, base, e.Get("uname"), name); err != nil {
				return err
			}
		}
		return c.await(ctx, c.src, base.Root())
	}
}

// onlyTemporary says that a pair waits, and that its configuration does not switch an attribute on for any of the nodes named.
func (c *call) onlyTemporary(ctx context.Context, name string) bool {
	nodes, err := c.nodesNamed(ctx)
	if err != nil || !c.src.PairWaits(ctx) {
		return false
	}
	base, err := c.src.ReadLocal(ctx)
	if err != nil {
		return false
	}
	v := effective.Read(base.Root(), c.now())
	return !slices.ContainsFunc(nodes, func(node string) bool {
		e := change.Node(base.Root(), node)
		return e == nil || cib.True(v.Values(e, "instance_attributes")[name])
	})
}

// releaseNow takes away what would have lasted until the node restarts, and names what
// still keeps the node from running resources.
func (c *call) releaseNow(ctx context.Context, base *cib.CIB, node, name string) error {
	if _, set := maps.Collect(record.RecordOf(base, node).Attributes())[name]; set {
		if err := c.tool(ctx, "crm_attribute", tools.CrmAttribute, "-N", node, "-l", "reboot", "-n", name, "--delete"); err != nil {
			return err
		}
		c.info("%s: the temporary %s setting was removed too; otherwise it would have stayed in effect until the node's next restart", node, name)
	}
	for _, n := range status.Unpack(base.Root(), c.now()).Nodes {
		if n.Name == node && n.StandbyOnFail && name == "standby" {
			c.warn("%s stays in standby: a resource with on-fail=standby has failed there; clear the failure with crm resource cleanup", node)
		}
	}
	return nil
}

// setEverywhere gives an attribute of a node one value in all sets that have it, and makes sure that this value is in force.
func setEverywhere(root, node *cib.Element, name, value string, now time.Time) *cib.Element {
	a, changed := change.NodeAttr(node.ID(), name, false), node
	for _, f := range change.Find(node, a) {
		changed, _, _ = change.Set(changed, change.Attr{Tag: a.Tag, Set: f.Set.ID(), ID: f.Pair.ID(), Name: name}, value)
	}
	return change.Put(change.With(root, node, changed), changed, a, value, nil, now)
}

// nodeAttribute is attribute, status-attr and utilization.
func nodeAttribute(kind ...string) func(context.Context, *call) error {
	return func(ctx context.Context, c *call) error {
		node, verb, name := c.args[0], c.args[1], c.args[2]
		args := append(slices.Clone(kind), "--node", node, "--name", name)
		switch {
		case verb == "set" && len(c.args) == 4 && c.args[3] != "":
			args = append(args, "--update="+c.args[3])
		case verb == "delete" && len(c.args) == 3:
			args = append(args, "--delete")
		case verb == "show" && len(c.args) == 3:
			return c.tool(ctx, "crm_attribute", tools.CrmAttribute, append(args, "--query")...)
		default:
			return exit.Errorf(exit.Usage, "expected NODE set NAME VALUE, NODE delete NAME, or NODE show NAME")
		}
		return c.change(ctx, "crm_attribute", tools.CrmAttribute, args...)
	}
}

// nodeShow prints nodes with their attributes.
func nodeShow(ctx context.Context, c *call) error {
	base, err := c.src.ReadLocal(ctx)
	if err != nil {
		return err
	}
	names := c.args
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
		kind := n.Get("type")
		if kind == "" {
			kind = "member"
		}
		c.io.Printf("%s: %s\n", line, kind)
		for _, f := range change.Find(n, change.Attr{Tag: "instance_attributes"}) {
			c.io.Printf("\t%s\n", display.OneLine(f.Name+"="+f.Value))
		}
	}
	return nil
}

// pacemakersCIB is where Pacemaker keeps the CIB of the running cluster. crmsh's report asks "crm node server" for the
// nodes that are in that file; here no such file is, and the daemon knows them.
const pacemakersCIB = "/var/lib/pacemaker/cib/cib.xml"

// nodeServer prints where nodes are reached.
func nodeServer(ctx context.Context, c *call) ([]nodeAddress, error) {
	base, err := c.src.ReadLocal(ctx)
	if c.src.Place().Path == pacemakersCIB && exit.Of(err) == exit.NoSuch {
		base, err = source.At(source.Place{Kind: source.Live, Path: c.io.Getenv("SYSTOLE_SOCKET")}, c.io.Getenv).ReadLocal(ctx)
	}
	if err != nil {
		return nil, err
	}
	names := c.args
	if len(names) == 0 {
		names = nodeNames(base.Root())
	}
	known := map[string]string{}
	if client, err := c.src.Client(); err == nil {
		if st, err := client.Status(ctx); err == nil {
			for _, n := range st.Nodes {
				known[n.Name], _, _ = strings.Cut(n.Address, ":")
			}
		}
	}
	var all []nodeAddress
	for _, name := range names {
		all = append(all, nodeAddress{name, known[name]})
	}
	return all, nil
}

func tellAddresses(c *call, all []nodeAddress) error {
	for _, a := range all {
		c.io.Println(cmp.Or(a.Address, a.Node))
	}
	return nil
}

// nodeFence has the cluster fence a node.
func nodeFence(ctx context.Context, c *call) error {
	waits := c.src.PairWaits(ctx)
	read := c.src.Read
	if waits { // there may be no DC
		read = c.src.ReadLocal
	}
	base, err := read(ctx)
	if err != nil {
		return err
	}
	if _, err := mustBeNode(base.Root(), c.args[0]); err != nil {
		return err
	}
	// A wish that nobody can fulfil would stand until somebody switches fencing on.
	switch s := status.Unpack(base.Root(), c.now()); {
	case !s.Options.Fencing:
		return exit.Errorf(exit.Config, "stonith-enabled is false, so no node can be fenced; configure a fence device, then run crm configure property stonith-enabled=true")
	case !s.HaveFencing:
		return exit.Errorf(exit.Config, "there is no fence device; configure one (crm ra list stonith shows the agents)")
	}
	if c.src.Live() {
		if err := c.refuseFencing(ctx, c.args[0]); err != nil {
			return err
		}
	}
	if !c.set.force && c.typed && c.ask("Fencing will kill everything running on "+c.args[0]+". Continue (y/n)? ") != "y" {
		return exit.Errorf(exit.Usage, "not fenced")
	}
	if waits {
		return c.fencePeer(ctx, base.Root())
	}
	err = c.awaiting(ctx, func() error {
		return c.tool(ctx, "crm_attribute", tools.CrmAttribute, "-t", "status", "-N", c.args[0], "-n", "terminate", "-v", "true")
	}, fenced(c.args[0]))
	if err == nil && c.src.Live() && !c.set.wait {
		c.info("the cluster is fencing %s; to see the result: stonith_admin --history %[1]s", c.args[0])
	}
	return err
}

// fencePeer runs the devices itself, because the scheduler of a pair that waits fences nobody.
func (c *call) fencePeer(ctx context.Context, before *cib.Element) error {
	if err := c.noDryRun(); err != nil {
		return err
	}
	option := "--reboot"
	if status.Unpack(before, c.now()).Options.FenceAction == "off" {
		option = "--fence"
	}
	if err := c.tool(ctx, "stonith_admin", tools.StonithAdmin, option, c.args[0]); err != nil {
		return err
	}
	c.info("%s was fenced, and this node is now running alone", c.args[0])
	return c.await(ctx, c.src, before)
}

// refuseFencing returns an error if a pair is apart and the node is not the peer. Without -F it also returns one if
// the cluster has a quorum, and has none without the node.
func (c *call) refuseFencing(ctx context.Context, node string) error {
	st, err := c.daemonStatus(ctx)
	switch {
	case err != nil:
		return err
	case st.Pair != nil && pair.Waits(st.Pair.State) && node != st.Pair.Peer:
		return exit.Errorf(exit.Quorum, "this command cannot fence %s while the two nodes are out of contact. %s", node, st.Pair.Sentence)
	case c.set.force:
		return nil
	}
	var voters quorum.Voters
	up := map[string]bool{}
	for _, n := range st.Nodes {
		if up[n.Name] = n.Online; n.Voter {
			voters = append(voters, n.Name)
		}
	}
	online := func(name string) bool { return up[name] }
	if st.Pair != nil || !voters.Met(online) || voters.MetWithout(node, online) {
		return nil
	}
	remedy := "add a third voting node first"
	if absent := voters.Absent(online); len(absent) > 0 {
		remedy = "bring back " + strings.Join(absent, ", ") + " first"
	}
	return exit.Errorf(exit.Unsafe, "without node %s the cluster would lose its quorum and stop all resources; %s, or fence the node anyway with crm -F", node, remedy)
}

// nodeClearstate states that a node is down, on the word of a human.
func nodeClearstate(ctx context.Context, c *call) error {
	client, err := c.src.Client()
	if err != nil {
		return err
	}
	st, err := client.Status(ctx)
	if err != nil {
		return source.Coded(err)
	}
	for _, n := range st.Nodes {
		if n.Name != c.args[0] {
			continue
		}
		if n.Online {
			return c.awaiting(ctx, func() error {
				_, err := client.Resource(ctx, api.ResourceRequest{Verb: api.ResourceRefresh, Node: n.Name})
				return source.Coded(err)
			})
		}
		if !c.set.force && c.ask("Is "+n.Name+" really down? If it is still running resources, data will be corrupted. (y/n) ") != "y" {
			return exit.Errorf(exit.Unsafe, "not confirmed; make sure that %s is powered off, then repeat with crm -F", n.Name)
		}
		if st.Pair != nil { // that also names the risk which remains
			return c.change(ctx, "stonith_admin", tools.StonithAdmin, "--confirm", n.Name)
		}
		return c.awaiting(ctx, func() error { return source.Coded(client.ConfirmFence(ctx, n.Name)) })
	}
	return exit.Errorf(exit.NoSuch, "there is no node %q", c.args[0])
}

// nodeDelete takes a node out of the cluster, or out of a file.
func nodeDelete(ctx context.Context, c *call) error {
	base, err := c.src.Read(ctx)
	if err != nil {
		return err
	}
	for _, name := range c.args { // none is deleted if one is misspelled; crm -F also removes a name that is not listed
		if _, err := mustBeNode(base.Root(), name); err != nil && !c.set.force {
			return err
		}
	}
	for _, name := range c.args {
		if c.src.Live() {
			client, err := c.src.Client()
			if err != nil {
				return err
			}
			err = c.awaiting(ctx, func() error {
				_, err := cluster.Admin{API: client}.Remove(ctx, cluster.RemoveRequest{Node: name, Force: c.set.force})
				return source.Coded(err)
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
