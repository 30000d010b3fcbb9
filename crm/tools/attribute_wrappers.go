package tools

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"systole/crm/cib"
	"systole/crm/cli"
	"systole/crm/effective"
	"systole/crm/exit"
	"systole/crm/score"
	"systole/crm/tools/call"
)

// CrmMaster is crm_master: crm_attribute for the calling agent's promotion score.
func CrmMaster(ctx context.Context, stdio *cli.IO, args []string) int {
	if slices.Contains(args, "--help") || slices.Contains(args, "-?") {
		c := crmAttribute
		c.Name, c.About = "crm_master", "ask for and change the promotion score of a resource"
		c.Notes = "\nThe resource is the one whose agent calls, or that which -r names. The other options are those of crm_attribute.\n\nExample:\n  crm_master -r db -N a -v 100\n"
		return c.Run(ctx, stdio, []string{"--help"})
	}
	var out []string
	promotion := "-p"
	for i := 0; i < len(args); i++ {
		switch a := args[i]; {
		case (a == "-r" || a == "--resource") && i+1 < len(args):
			promotion = "-p=" + args[i+1]
			i++
		case a == "-Q":
			out = append(out, "-q")
		default:
			out = append(out, a)
		}
	}
	return CrmAttribute(ctx, stdio, append([]string{promotion}, out...))
}

// CrmStandby is crm_standby: whether a node may run resources.
var CrmStandby = call.Tool{
	Name:  "crm_standby",
	About: "ask for and change a node's standby mode",
	Flags: func(fs *pflag.FlagSet) call.Work {
		a := attribute{name: "standby"}
		fs.BoolVarP(&a.query, "query", "G", false, "print whether the node is in standby")
		fs.StringVarP(&a.value, "update", "v", "", "on or off")
		fs.BoolVarP(&a.del, "delete", "D", false, "let the node run resources again")
		a.lifetime(fs)
		fs.StringVarP(&a.node, "node", "N", "", "the node, by default this one")
		fs.StringVarP(&a.id, "id", "i", "", "id of the nvpair")
		fs.BoolVarP(&a.quiet, "quiet", "q", false, "print the value alone")
		fs.StringVarP(&a.node, "node-old", "U", "", "")
		fs.Lookup("node-old").Hidden = true
		fs.SetNormalizeFunc(renamed(map[string]string{"attr-value": "update", "get-value": "query", "delete-attr": "delete", "node-uname": "node", "uname": "node"}))
		return onCluster(func(p *program, _ []string) error {
			a.hasValue = fs.Changed("update")
			if a.hasValue || a.del {
				if a.typ != "" {
					return a.run(p)
				}
				a.typ = "nodes"
				if err := a.run(p); err != nil {
					return err
				}
				return a.endStandby(p)
			}
			return a.askStandby(p)
		})
	},
}.Run

// endStandby takes away a standby until the next restart too, when the node is to run resources again.
func (a *attribute) endStandby(p *program) (err error) {
	if on, _ := cib.ParseBool(a.value); on {
		return nil
	}
	now := attribute{name: a.name, typ: "status", node: a.node, del: true}
	if now.node == "" {
		if now.node, err = p.localNode(); err != nil {
			return err
		}
	}
	if there, err := p.transient(now.node, a.name); err != nil || len(there) == 0 {
		return err
	}
	return now.run(p)
}

// askStandby looks at the permanent attribute first, then at the transient one.
func (a *attribute) askStandby(p *program) error {
	types := []string{"nodes", "status"}
	if a.typ != "" {
		types = []string{a.typ}
	}
	for i, t := range types {
		try := *a
		try.typ, try.query = t, true
		if i == len(types)-1 {
			try.fallback, try.hasFallback = "off", true
		}
		if err := try.run(p); exit.Of(err) != exit.NoSuch {
			return err
		}
	}
	return nil
}

// CrmFailcount is crm_failcount: how often a resource has failed on a node.
var CrmFailcount = call.Tool{
	Name:  "crm_failcount",
	About: "ask for and clear a resource's fail count on a node",
	Flags: func(fs *pflag.FlagSet) call.Work {
		query := fs.BoolP("query", "G", false, "print the fail count")
		del := fs.BoolP("delete", "D", false, "clear it, and the resource's history")
		rsc := fs.StringP("resource", "r", "", "the resource")
		node := fs.StringP("node", "N", "", "the node, by default this one")
		value := fs.StringP("update", "v", "", "only 0, which clears it")
		op := fs.StringP("operation", "n", "", "only of this operation")
		interval := fs.StringP("interval", "I", "", "only with this interval")
		quiet := fs.BoolP("quiet", "q", false, "print the number alone")
		old := fs.StringP("node-old", "U", "", "")
		fs.Lookup("node-old").Hidden = true
		fs.SetNormalizeFunc(renamed(map[string]string{"attr-value": "update", "get-value": "query", "delete-attr": "delete", "node-uname": "node", "uname": "node", "resource-id": "resource"}))
		return onCluster(func(p *program, _ []string) error {
			if *node == "" {
				*node = *old
			}
			if *rsc == "" {
				*rsc = p.Getenv("OCF_RESOURCE_INSTANCE")
			}
			switch {
			case *rsc == "":
				return exit.Errorf(exit.Usage, "name the resource with -r")
			case *del || *value != "":
				if *value != "" && *value != "0" {
					return exit.Errorf(exit.Usage, "a fail count can be set to 0 only")
				}
				a := resourceCall{resource: *rsc, node: *node, operation: *op, interval: *interval}
				return a.cleanup(p, false)
			case *query || true:
				return askFailcount(p, *rsc, *node, *op, *interval, *quiet)
			}
			return nil
		})
	},
}.Run

func askFailcount(p *program, rsc, node, op, interval string, quiet bool) error {
	if node == "" {
		n, err := p.localNode()
		if err != nil {
			return err
		}
		node = n
	}
	attrs, err := p.transient(node, "")
	if err != nil {
		return err
	}
	shown := "fail-count-" + rsc
	if op != "" {
		ms, _ := effective.Millis(interval)
		shown += fmt.Sprintf("#%s_%d", op, ms)
	}
	total := score.Score(0)
	for _, t := range attrs {
		name, of, _ := strings.Cut(strings.TrimPrefix(t.Name, "fail-count-"), "#")
		if !strings.HasPrefix(t.Name, "fail-count-") || name != rsc || op != "" && !failureOf(of, op, interval) {
			continue
		}
		if n, err := score.Parse(t.Value); err == nil {
			total = total.Add(n)
		}
	}
	if quiet {
		p.Println(total)
	} else {
		p.Printf("scope=status  name=%s value=%s\n", shown, total)
	}
	return nil
}
