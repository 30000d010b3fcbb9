package tools

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"systole/crm/api/exit"
	"systole/crm/cli"
	"systole/crm/cli/tools/cmdline"
	"systole/crm/config/cib"
)

// CrmMaster is the program crm_master. It runs crm_attribute on the promotion score of a resource.
func CrmMaster(ctx context.Context, stdio *cli.IO, args []string) int {
	if i := slices.IndexFunc(args, func(a string) bool { return slices.Contains([]string{"--help", "--help-all", "-?"}, a) }); i >= 0 {
		c := crmAttribute
		c.Name, c.About = "crm_master", "query and change the promotion score of a resource"
		c.Notes = "\nThe command acts on the resource given with -r. Without -r, it acts on the resource whose agent called it. The other options are the same as for crm_attribute.\n\nExample:\n  crm_master -r db -N a -v 100\n"
		return c.Run(ctx, stdio, args[i:i+1])
	}
	var out []string
	promotion := "-p= " // a blank value; a bare -p would take the next argument as the resource
	for i := 0; i < len(args); i++ {
		switch a := args[i]; {
		case (a == "-r" || a == "--resource") && i+1 < len(args):
			promotion = "-p=" + args[i+1]
			i++
		case strings.HasPrefix(a, "--resource="):
			promotion = "-p=" + strings.TrimPrefix(a, "--resource=")
		default:
			out = append(out, a)
		}
	}
	return CrmAttribute(ctx, stdio, append([]string{promotion}, out...))
}

// CrmStandby is the program crm_standby. It reads and writes the node attribute standby, which keeps resources off a node.
var CrmStandby = cmdline.Tool{
	Name:  "crm_standby",
	About: "query and change a node's standby mode",
	Commands: []cmdline.Command{
		{Name: "query", Short: "G", Help: "print whether the node is in standby", ReadOnly: true},
		{Name: "update", Short: "v", Help: "set standby mode to `value` (on or off)"},
		{Name: "delete", Short: "D", Help: "let the node run resources again"},
	},
	Default:       "query",
	GlobalOptions: "lifetime node id quiet",
	Narrowing:     "node",
	Flags: func(fs *pflag.FlagSet) cmdline.Work {
		a := attribute{name: "standby"}
		a.lifetime(fs)
		fs.StringVarP(&a.node, "node", "N", "", "node to act on (default: the local node)")
		fs.StringVarP(&a.id, "id", "i", "", "id of the nvpair")
		fs.BoolVarP(&a.quiet, "quiet", "q", false, "print only the value")
		cmdline.Alias(fs, "node-old", "U", "node")
		fs.SetNormalizeFunc(longAliases(map[string]string{"attr-value": "update", "get-value": "query", "delete-attr": "delete", "node-uname": "node", "uname": "node"}))
		return onCluster(func(p *program, _ []string) error {
			a.command(p)
			if a.isUpdate || a.isDelete {
				if a.section != "" {
					return a.run(p)
				}
				a.section = "nodes"
				if err := a.run(p); err != nil {
					return err
				}
				return a.clearTransientStandby(p)
			}
			return a.queryStandby(p)
		})
	},
}.Run

// clearTransientStandby deletes the transient standby attribute, which would keep the node in standby, unless standby was turned
// on.
func (a *attribute) clearTransientStandby(p *program) error {
	if on, _ := cib.ParseBool(a.value); on {
		return nil
	}
	deletion := attribute{name: a.name, section: "status", node: a.node, isDelete: true}
	if existing, err := p.transient(deletion.node, a.name); err != nil || len(existing) == 0 {
		return err
	}
	return deletion.run(p)
}

// queryStandby prints the permanent attribute, or else the transient one, or else "off".
func (a *attribute) queryStandby(p *program) error {
	if a.node != "" && a.node != "localhost" {
		if _, err := p.stateWith(a.node); err != nil {
			return err
		}
	}
	types := []string{"nodes", "status"}
	if a.section != "" || a.id != "" {
		types = []string{cmp.Or(a.section, "nodes")}
	}
	for i, t := range types {
		query := *a
		query.section = t
		if i == len(types)-1 {
			query.fallback, query.hasFallback = "off", true
		}
		if err := query.run(p); exit.Of(err) != exit.NoSuch {
			return err
		}
	}
	return nil
}
