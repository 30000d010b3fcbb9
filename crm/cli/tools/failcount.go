package tools

import (
	"cmp"
	"fmt"

	"github.com/spf13/pflag"

	"systole/crm/api/exit"
	"systole/crm/cli/tools/cmdline"
	"systole/crm/config/model"
	"systole/crm/config/score"
)

// CrmFailcount is the program crm_failcount, which prints and clears how often a resource has failed on a node.
var CrmFailcount = cmdline.Tool{
	Name:  "crm_failcount",
	About: "query and clear a resource's fail count on a node",
	Commands: []cmdline.Command{
		{Name: "query", Short: "G", Help: "print the fail count", ReadOnly: true},
		{Name: "delete", Short: "D", Help: "clear the fail count and the resource's history"},
		{Name: "update", Short: "v", Help: "set the fail count to `value`; only 0, which clears it, is supported"},
	},
	Default:       "query",
	GlobalOptions: "resource node operation interval quiet",
	Flags: func(fs *pflag.FlagSet) cmdline.Work {
		var a resourceCall
		fs.StringVarP(&a.resource, "resource", "r", "", "resource to act on")
		fs.StringVarP(&a.node, "node", "N", "", "node to act on (default: the local node)")
		fs.StringVarP(&a.operation, "operation", "n", "", "act only on failures of this operation")
		fs.StringVarP(&a.interval, "interval", "I", "", "act only on failures of the operation with this interval")
		fs.BoolVarP(&a.quiet, "quiet", "q", false, "print only the number")
		cmdline.Alias(fs, "node-old", "U", "node")
		fs.SetNormalizeFunc(longAliases(map[string]string{"attr-value": "update", "get-value": "query", "delete-attr": "delete", "node-uname": "node", "uname": "node", "resource-id": "resource"}))
		return onCluster(func(p *program, _ []string) (err error) {
			a.resource = cmp.Or(a.resource, p.Getenv("OCF_RESOURCE_INSTANCE"))
			switch {
			case a.resource == "":
				return exit.Errorf(exit.Usage, "specify the resource with -r")
			case p.Command == "update" && p.Value != "0":
				return exit.Errorf(exit.Usage, "a fail count can only be set to 0")
			}
			if a.node, err = p.node(a.node); err != nil {
				return err
			}
			if p.Command == "query" {
				return a.failcount(p)
			}
			return a.cleanup(p, false)
		})
	},
}.Run

// failcount prints the sum of the fail counts of the selected operations, for the resource and all its members.
func (a *resourceCall) failcount(p *program) error {
	if a.operation == "" && a.interval != "" {
		p.Ignore("--interval, which applies only with --operation")
		a.interval = ""
	}
	interval, err := parseFailureInterval(a.operation, a.interval)
	if err != nil {
		return err
	}
	s, err := p.stateWith(a.node)
	if err != nil {
		return err
	}
	attrs, err := p.transient(a.node, "")
	if err != nil {
		return err
	}
	operation := ""
	if a.operation != "" {
		operation = fmt.Sprintf("%s_%d", a.operation, interval.Milliseconds())
	}
	selected := map[string]bool{a.resource: true}
	for i := range s.Resources {
		if r := &s.Resources[i]; partOf(s, r, a.resource) {
			selected[r.BaseID], selected[r.HistoryName()] = true, true
		}
	}
	_, lookupErr := lookupResource(s, a.resource)
	total := score.Score(0)
	for _, t := range attrs {
		f, _ := model.ParseFailureAttr(t.Name)
		if f.Count && selected[f.Resource] && (operation == "" || f.Operation == operation) {
			total = total.Add(score.ParseOr(t.Value, 0))
			lookupErr = nil // a deleted resource may still have a fail count
		}
	}
	if lookupErr != nil {
		return lookupErr
	}
	name := model.FailureAttr{Resource: a.resource, Operation: operation, Count: true}.String()
	(&attribute{section: "status", quiet: a.quiet}).print(p, name, total.String())
	return nil
}
