package clustercmd

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"text/tabwriter"

	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/cli/shell"
	"systole/crm/consensus/transport"
	"systole/crm/service/cluster"
)

// This file implements "crm cluster link" and "crm cluster address". A link is one network path between the nodes.

// nodeAddresses parses arguments of the form [NODE=]ADDRESS[,ADDRESS…]. An address without a name belongs to self.
func nodeAddresses(args []string, self string) (cluster.Addresses, error) {
	all := cluster.Addresses{}
	for _, arg := range args {
		node, list, named := strings.Cut(arg, "=")
		if !named {
			node, list = self, arg
		}
		for text := range strings.SplitSeq(list, ",") {
			addr, err := transport.ParseAddr(text, cluster.DefaultPort)
			if err != nil {
				return nil, exit.With(exit.Usage, err)
			}
			all[node] = append(all[node], addr)
		}
	}
	return all, nil
}

// linkAnswer is the output of crm cluster link: the links for "list", or the changes made by "add" and "remove".
type linkAnswer struct {
	Links []cluster.LinkStatus `json:"links,omitempty"`
	// Silent are the nodes that did not report the state of their links.
	Silent []string `json:"silent,omitempty"`
	// Done is a list of the changes made by "add" or "remove".
	Done []string `json:"done,omitempty"`
}

func clusterLink(ctx context.Context, c *shell.Call) (none linkAnswer, _ error) {
	verb, args := c.Args[0], c.Args[1:]
	takesAddresses := verb == "add" || verb == "remove"
	valid := verb == "list" && len(args) == 0 || takesAddresses && len(args) > 0
	if !valid {
		return none, exit.Errorf(exit.Usage, "usage: crm cluster link list, or crm cluster link add|remove [NODE=]ADDRESS…")
	}
	addrs, err := nodeAddresses(args, "")
	if err != nil {
		return none, err
	}
	a, err := openAdmin(c)
	if err != nil {
		return none, err
	}
	if verb != "list" {
		if err := c.RefuseDryRun(); err != nil {
			return none, err
		}
		report, err := a.ChangeLinks(ctx, cluster.LinkRequest{Addrs: addrs, Remove: verb == "remove"})
		return linkAnswer{Done: report.Done}, source.WithExitCode(err)
	}
	list, err := a.Links(ctx)
	return linkAnswer{Links: list.Links, Silent: list.Silent}, source.WithExitCode(err)
}

func printLinks(c *shell.Call, list linkAnswer) error {
	if list.Done != nil {
		return printReport(c, cluster.Report{Done: list.Done}, nil)
	}
	var table strings.Builder
	w := tabwriter.NewWriter(&table, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "NODE\tADDRESS\tFROM\tSTATE")
	for _, l := range list.Links {
		isSingleNode := list.Links[0].To == list.Links[len(list.Links)-1].To
		if l.From != l.To || isSingleNode { // a node's link to itself is shown only if there is no other node
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", l.To, l.Addr, l.From, l.State)
		}
	}
	w.Flush()
	c.IO.Printf("%s", table.String())
	for _, node := range list.Silent {
		c.Warn("node %s is not responding, so its links are not shown", node)
	}
	return nil
}

func clusterAddress(_ context.Context, c *shell.Call) error {
	cfg, err := daemonConf(c)
	if err != nil {
		return err
	}
	dir, err := cluster.OpenDir(cfg.ClusterDir)
	if err != nil {
		return err
	}
	self := dir.Identity().Node
	addrs, err := nodeAddresses(c.Args, self)
	if err != nil {
		return err
	}
	if daemon, err := net.Dial("unix", filepath.Join(cfg.RunDir, "api.sock")); err == nil {
		daemon.Close()
		return exit.Errorf(exit.Unsafe, "systoled is running: stop it first, or use \"crm cluster link add\" and \"crm cluster link remove\"")
	}
	if own := addrs[self]; own != nil && cfg.Advertise.IsValid() && cfg.Advertise.String() != own[0] {
		return exit.Errorf(exit.Config, "systole.conf has advertise = %s, which would override the address %s: remove or change that line first", cfg.Advertise, own[0])
	}
	report, err := cluster.Readdress(dir, addrs, currentUser(), c.Now())
	return printReport(c, report, err)
}
