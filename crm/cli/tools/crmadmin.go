package tools

import (
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/cli/tools/cmdline"
	"systole/crm/config/cib"
	"systole/crm/planning/status"
)

// Crmadmin is the program crmadmin, which prints the DC (the node that coordinates the cluster) and the state of nodes.
var Crmadmin = cmdline.Tool{
	Name:          "crmadmin",
	About:         "show the state of the cluster controller",
	OptionalValue: []string{"-N", "--nodes"},
	Commands: []cmdline.Command{
		{Name: "dc_lookup", Short: "D", Help: "print the node that is the DC", ReadOnly: true},
		{Name: "status", Short: "S", Help: "print the state of the controller on a `node`", ReadOnly: true},
		{
			Name: "nodes", Short: "N", Help: "list the nodes of these `kinds`: all, or a comma-separated list of cluster, guest and remote",
			NoOptValue: "all", Takes: "bash-export", ReadOnly: true,
		},
		{Name: "pacemakerd", Short: "P", Help: "print the state of the daemon", Takes: "ipc-name", ReadOnly: true},
	},
	Precedence:    "dc_lookup status pacemakerd",
	GlobalOptions: "quiet timeout",
	Flags: func(fs *pflag.FlagSet) cmdline.Work {
		bash := fs.BoolP("bash-export", "B", false, "list nodes as shell assignments")
		quiet := fs.BoolP("quiet", "q", false, "print only the essential information")
		timeout := fs.StringP("timeout", "t", "", "maximum time to wait")
		fs.StringP("ipc-name", "i", "", "ignored; the daemon identifies callers by their user ID")
		cmdline.Hide(fs, "ipc-name")
		return onCluster(func(p *program, _ []string) error {
			limit, err := parseDuration(*timeout)
			if err != nil {
				return err
			}
			cancel := p.setTimeout(limit)
			defer cancel()
			switch p.Command {
			case "dc_lookup":
				return p.printDC(*quiet)
			case "status":
				return p.controllerState(p.Value, *quiet)
			case "pacemakerd":
				return p.daemonState(*quiet)
			case "nodes":
				return p.clusterNodes(strings.Split(p.Value, ","), *bash, *quiet)
			}
			return exit.Errorf(exit.Usage, "specify a query: -D, -S NODE, -N or -P")
		})
	},
}.Run

func (p *program) printDC(quiet bool) error {
	st, err := p.status()
	switch {
	case err != nil:
		return err
	case st.DC == "":
		return exit.Errorf(exit.NoDC, "there is no DC yet: the nodes are still electing one")
	case p.XML != nil:
		p.XML.Add(cib.New("dc", "node_name", st.DC))
	case quiet:
		p.Println(st.DC)
	default:
		p.Printf(textDC, st.DC)
	}
	return nil
}

// controllerState prints the state of a node under the names that Pacemaker's controller uses, such as S_IDLE.
func (p *program) controllerState(node string, quiet bool) error {
	st, err := p.status()
	if err != nil {
		return err
	}
	node = knownSpelling(st, node)
	state := "S_NOT_DC"
	if node == st.DC {
		state = map[api.TransitionState]string{
			api.TransitionIdle: "S_IDLE", api.TransitionRunning: "S_TRANSITION_ENGINE", api.TransitionWaiting: "S_INTEGRATION",
		}[st.Transition.State]
	}
	if st.DC == "" || state == "" {
		state = "S_PENDING"
	}
	known := slices.ContainsFunc(st.Nodes, func(n api.NodeStatus) bool { return n.Name == node })
	switch {
	case !known:
		return exit.Errorf(exit.NoSuch, "there is no node %s", node)
	case p.XML != nil:
		p.XML.Add(cib.New("crmd", "node_name", node, "state", state, "result", "ok"))
	case quiet:
		p.Println(state)
	default:
		p.Printf(textController, node, state)
	}
	return nil
}

func (p *program) daemonState(quiet bool) error {
	if _, err := p.status(); err != nil {
		return err
	}
	at := time.Now()
	switch {
	case p.XML != nil:
		p.XML.Add(cib.New("pacemakerd", "state", "running", "last_updated", at.Format("2006-01-02 15:04:05Z07:00")))
	case quiet:
		p.Println("running")
	default:
		p.Printf(textDaemon, at.Format("2006-01-02 15:04:05Z07:00"))
	}
	return nil
}

// nodeKinds are crmadmin's words for the kinds of nodes.
var nodeKinds = map[status.NodeKind]string{status.Member: "cluster", status.Ping: "cluster", status.Guest: "guest", status.Remote: "remote"}

func (p *program) clusterNodes(kinds []string, bash, quiet bool) error {
	order := []string{"cluster", "guest", "remote"}
	for _, kind := range kinds {
		if kind != "all" && !slices.Contains(order, kind) {
			p.Ignore(cmdline.Unexpected(kind) + "; the node types are all, cluster, guest and remote")
			kinds = []string{"all"}
		}
	}
	_, s, err := p.state()
	if err != nil {
		return err
	}
	for _, kind := range order {
		for _, n := range s.Nodes {
			switch {
			case nodeKinds[n.Kind] != kind || !slices.Contains(kinds, kind) && !slices.Contains(kinds, "all"):
			case p.XML != nil:
				p.XML.Within("nodes", cib.New("node", "type", kind, "name", n.Name, "id", n.ID))
			case bash:
				p.Printf("export %s=%s\n", n.Name, n.ID)
			case quiet:
				p.Println(n.Name)
			default:
				p.Printf(textNode, kind, n.Name, n.ID)
			}
		}
	}
	return nil
}
