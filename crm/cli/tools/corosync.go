package tools

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/cli"
	"systole/crm/cli/tools/cmdline"
	"systole/crm/consensus/quorum"
	"systole/crm/control/pair"
)

// This file emulates corosync-quorumtool and corosync-cfgtool for pcs and scripts. They only print the daemon's status.

// CorosyncQuorumtool is the program corosync-quorumtool. Each Raft voter has one vote, and quorum is the majority.
func CorosyncQuorumtool(ctx context.Context, stdio *cli.IO, args []string) int {
	return runCorosyncTool(ctx, stdio, "corosync-quorumtool", args, func(st api.Status) error {
		switch {
		case hasOption(args, "ev"):
			return refuseVotes(st)
		case hasOption(args, "f"):
			return exit.Errorf(exit.Usage, "%q is not supported: use -s to print the quorum state, or -l to list the members", strings.Join(args, " "))
		}
		warnOfOtherArgs(stdio, "corosync-quorumtool", args, "slpiH")
		switch {
		case hasOption(args, "l"):
			quorumMembers(stdio, st)
		default:
			quorumStatus(stdio, st)
		}
		return nil
	})
}

// hasOption reports whether one of these letters is given as an option.
func hasOption(args []string, letters string) bool {
	return slices.ContainsFunc(args, func(a string) bool {
		short := strings.HasPrefix(a, "-") && !strings.HasPrefix(a, "--")
		return short && strings.ContainsAny(a, letters)
	})
}

// warnOfOtherArgs warns of the arguments that are not options with these letters.
func warnOfOtherArgs(stdio *cli.IO, tool string, args []string, letters string) {
	var ignored []string
	for _, a := range args {
		if !strings.HasPrefix(a, "-") || strings.Trim(a[1:], letters) != "" {
			ignored = append(ignored, cmdline.Unexpected(a))
		}
	}
	c := &cmdline.Call{IO: stdio, Tool: tool}
	c.Ignore(ignored...)
}

// refuseVotes returns the error for setting votes (-e, -v), which users try to let the last node continue alone. It names the
// remedy.
func refuseVotes(st api.Status) error {
	remedy := `if a majority of the nodes is permanently lost, "crm cluster status" shows how to recover. To remove a node's vote, run "crm cluster remove"`
	switch pairStatus := st.Pair; {
	case pairStatus == nil && st.HasPair():
		remedy = `this node has no vote; "crm health" on a node that has one shows how to continue`
	case pairStatus == nil:
	case pairStatus.State == pair.ShownAlone:
		remedy = "no change is needed, because this node is already running without its peer"
	case pairStatus.Trouble: // use the daemon's advice: only it knows whether the peer still responds
		remedy = pairStatus.Sentence
	default:
		remedy = fmt.Sprintf(`to continue without %s, make sure that it is powered off and run "stonith_admin --confirm %[1]s"`, pairStatus.Peer)
	}
	return exit.Errorf(exit.Error, "votes cannot be set: %s", remedy)
}

// CorosyncCfgtool is corosync-cfgtool -s: the links of this node.
func CorosyncCfgtool(ctx context.Context, stdio *cli.IO, args []string) int {
	return runCorosyncTool(ctx, stdio, "corosync-cfgtool", args, func(st api.Status) error {
		if hasOption(args, "RLkHrlu") { // these ask for a change
			return exit.Errorf(exit.Usage, `%q is not supported: use -s to print the links, "crm cluster link" to change them, or "systemctl reload systoled" to reload systole.conf`, strings.Join(args, " "))
		}
		warnOfOtherArgs(stdio, "corosync-cfgtool", args, "sb")
		stdio.Printf("Local node ID %d, transport systole\n", nodeID(st, st.Node))
		for _, n := range st.Nodes {
			if n.Name == st.Node {
				for id, own := range linksOf(n) {
					printLink(stdio, st, id, own.Address)
				}
			}
		}
		return nil
	})
}

// linksOf returns the links to a node. If the status lists none, the node has one of unknown state.
func linksOf(n api.NodeStatus) []api.LinkStatus {
	if len(n.Links) == 0 {
		return []api.LinkStatus{{Address: n.Address, State: "unknown"}}
	}
	return n.Links
}

// printLink prints the state of link number id to each node. own is this node's address on it.
func printLink(stdio *cli.IO, st api.Status, id int, own string) {
	host, _, _ := net.SplitHostPort(own)
	stdio.Printf("LINK ID %d systole\n\taddr\t= %s\n\tstatus:\n", id, host)
	for _, n := range st.Nodes {
		state := "disconnected"
		switch links := linksOf(n); {
		case n.Name == st.Node:
			state = "localhost"
		case id < len(links) && n.Online && (links[id].State == "up" || links[id].State == "unknown"):
			state = "connected"
		}
		stdio.Printf("\t\tnodeid: %10d:\t%s\n", nodeID(st, n.Name), state)
	}
}

var corosyncHelp = map[string]string{
	"corosync-quorumtool": "corosync-quorumtool - show the voting nodes and the quorum state\n\nOptions:\n  -s   print quorum and members (the default)\n  -l   print only the members\n",
	"corosync-cmapctl":    "corosync-cmapctl - show the cluster's name and members as Corosync keys, for pcs and fence_scsi\n\nUsage: corosync-cmapctl [PREFIX...]\n\nOptions:\n  -g KEY   print one key\n",
	"corosync-cfgtool":    "corosync-cfgtool - show the links between this node and the others\n\nOptions:\n  -s   print the state of each link (the default)\n",
}

// runCorosyncTool handles --help, fetches the daemon's status, and passes it to print.
func runCorosyncTool(ctx context.Context, stdio *cli.IO, name string, args []string, print func(api.Status) error) int {
	if slices.Contains(args, "-h") || slices.Contains(args, "--help") {
		stdio.Printf("%s", corosyncHelp[name])
		return 0
	}
	c := &cmdline.Call{IO: stdio, Ctx: ctx, Tool: name}
	work := onCluster(func(p *program, _ []string) error {
		st, err := p.status()
		if err != nil {
			return exit.Errorf(exit.Error, "Cannot initialize QUORUM service: %w", err)
		}
		return print(st)
	})
	return c.End(work(c, nil))
}

// nodeID returns a node's numeric ID, or 0 if it is unknown. A node with a non-numeric ID gets a number above all others.
func nodeID(st api.Status, name string) int {
	highest, position := 0, 0
	for i, n := range st.Nodes {
		id, _ := strconv.Atoi(n.ID)
		if n.Name == name {
			if id > 0 {
				return id
			}
			position = i + 1
		}
		highest = max(highest, id)
	}
	if position == 0 {
		return 0
	}
	return highest + position
}

// votes counts the voters: all, and those online.
func votes(st api.Status) (all, online int) {
	for _, n := range st.Nodes {
		if n.Voter {
			all++
			if n.Online {
				online++
			}
		}
	}
	return all, online
}

func quorumStatus(stdio *cli.IO, st api.Status) {
	all, online := votes(st)
	quorate := "No"
	if st.Quorum {
		quorate = "Yes"
	}
	stdio.Printf("Quorum information\n------------------\nQuorum provider:  systole\nNodes:            %d\nNode ID:          %d\nRing ID:          %d.%x\nQuorate:          %s\n\n", len(st.Nodes), nodeID(st, st.Node), nodeID(st, st.DC), st.Term, quorate)
	flags, needed := "", quorum.Of(all)
	if st.Quorum {
		flags = "Quorate"
	}
	if st.HasPair() { // report two nodes like Corosync's two_node mode, even if only one has a vote now
		flags, all, needed = strings.Join(strings.Fields("2Node "+flags+" WaitForAll"), " "), 2, 1
	}
	stdio.Printf("Votequorum information\n----------------------\nExpected votes:   %d\nHighest expected: %d\nTotal votes:      %d\nQuorum:           %d\nFlags:            %s\n\n", all, all, online, needed, flags)
	quorumMembers(stdio, st)
}

func quorumMembers(stdio *cli.IO, st api.Status) {
	stdio.Printf("Membership information\n----------------------\n    Nodeid      Votes    Qdevice Name\n")
	for _, n := range st.Nodes {
		if !n.Online {
			continue
		}
		vote, local := 0, ""
		if n.Voter {
			vote = 1
		}
		if n.Name == st.Node {
			local = " (local)"
		}
		stdio.Printf("%10d %10d         NR %s%s\n", nodeID(st, n.Name), vote, n.Name, local)
	}
}
