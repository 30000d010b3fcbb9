package tools

import (
	"fmt"
	"os"
	"strings"

	"github.com/spf13/pflag"
	"systole/crm/admin/change"
	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/cli/tools/cmdline"
	"systole/crm/config/cib"
	"systole/crm/service/cluster"
)

// CrmNode is the program crm_node, which prints the cluster's membership and removes nodes.
var CrmNode = cmdline.Tool{
	Name:  "crm_node",
	About: "show cluster membership",
	Commands: []cmdline.Command{
		{Name: "name", Short: "n", Help: "print this node's name", ReadOnly: true},
		{Name: "cluster-id", Short: "i", Help: "print this node's id", ReadOnly: true},
		{Name: "list", Short: "l", Help: "list all nodes: id, name, state", ReadOnly: true},
		{Name: "partition", Short: "p", Help: "list the nodes of this partition", Takes: "list", ReadOnly: true}, // agents write -l -p
		{Name: "quorum", Short: "q", Help: "print 1 if this partition has quorum, otherwise 0", ReadOnly: true},
		{Name: "name-for-id", Short: "N", Help: "print the name of the node with this `id`", ReadOnly: true},
		{Name: "remove", Short: "R", Help: "remove a stopped `node` from the cluster"},
	},
	Precedence:    "remove name-for-id",
	GlobalOptions: "force corosync",
	Flags: func(fs *pflag.FlagSet) cmdline.Work {
		force := fs.BoolP("force", "f", false, "confirm the removal of a node")
		fs.BoolP("corosync", "C", false, "ignored; there is only one cluster stack")
		cmdline.Hide(fs, "corosync")
		return onCluster(func(p *program, _ []string) error {
			switch p.Command {
			case "remove":
				return removeNode(p, p.Value, *force)
			case "name-for-id":
				return nameFor(p, p.Value)
			case "":
				return exit.Errorf(exit.Usage, "specify what to print: -n, -i, -l, -p or -q")
			}
			return p.printNodeInfo(p.Command)
		})
	},
}.Run

// printNodeInfo answers a query from the daemon's status. For a CIB file, it uses the host name and the file's nodes, so
// that agents can be tried without a cluster.
func (p *program) printNodeInfo(question string) error {
	if !p.src.Live() {
		switch question {
		case "name":
			name, err := os.Hostname()
			p.printValue("name", name)
			return err
		case "list":
			return p.nodesOfFile()
		}
	}
	st, err := p.status()
	if err != nil {
		return err
	}
	switch question {
	case "name":
		p.printValue("name", st.Node)
	case "cluster-id":
		p.printValue("id", fmt.Sprint(st.NodeID))
	case "quorum":
		if st.Quorum {
			p.printValue("quorum", "1")
		} else {
			p.printValue("quorum", "0")
		}
	case "list":
		for _, n := range st.Nodes {
			p.nodeLine(n.ID, n.Name, n.Online)
		}
	case "partition":
		var names []string
		for _, n := range st.Nodes {
			if n.Online {
				names = append(names, n.Name+" ")
			}
		}
		p.printValue("partition", strings.Join(names, ""))
	}
	return nil
}

func (p *program) nodeLine(id, name string, online bool) {
	state := "lost"
	if online {
		state = "member"
	}
	if p.XML != nil {
		p.XML.Add(cib.New("node", "id", id, "name", name, "state", state))
		return
	}
	p.Printf("%s %s %s\n", id, name, state)
}

func (p *program) nodesOfFile() error {
	c, s, err := p.state()
	if err != nil {
		return err
	}
	for n := range c.Configuration().Child("nodes").Each("node") {
		st, ok := s.Node(n.Get("uname"))
		p.nodeLine(n.ID(), n.Get("uname"), ok && st.Online)
	}
	return nil
}

func nameFor(p *program, id string) error {
	c, err := p.src.ReadLocal(p.Ctx)
	if err != nil {
		return err
	}
	n := change.Node(c.Root(), id)
	if n == nil {
		return exit.Errorf(exit.NoSuch, "there is no node with the id %s", id)
	}
	p.printValue("name", n.Get("uname"))
	return nil
}

func removeNode(p *program, name string, force bool) error {
	client, err := p.src.Client()
	if err != nil {
		return err
	}
	if !force {
		return exit.Errorf(exit.Usage, "this would delete all information about %s; repeat with --force to confirm", name)
	}
	_, err = cluster.Admin{API: client}.Remove(p.Ctx, cluster.RemoveRequest{Node: name})
	return source.WithExitCode(err)
}
