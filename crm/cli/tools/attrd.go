package tools

import (
	"cmp"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/cli/tools/cmdline"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
)

// AttrdUpdater is the program attrd_updater, with which agents set node attributes that last until the node restarts.
var AttrdUpdater = cmdline.Tool{
	Name:  "attrd_updater",
	About: "query and update transient node attributes",
	Notes: "\nExample: record the connectivity score, writing it at most once every five seconds\n  attrd_updater -n pingd -U 100 -d 5s\n",
	Commands: []cmdline.Command{
		{
			Name: "update", Short: "U", Help: "set the attribute to `value`; the CIB is updated after the attribute's delay (see -d)",
			Takes: "pattern node", Refuses: "all",
		},
		{
			Name: "update-both", Short: "B", Help: "set the attribute to `value`, and also set its delay if -d is given",
			Takes: "pattern node", Refuses: "all",
		},
		{
			Name: "update-delay", Short: "Y", Help: "change only the attribute's delay; the new delay is `time`, or the value of -d if no time is given",
			NoOptValue: " ", Takes: "pattern node", Refuses: "all",
		},
		{Name: "query", Short: "Q", Help: "print the value", Takes: "pattern node all", ReadOnly: true},
		{Name: "delete", Short: "D", Help: "delete the attribute", Takes: "pattern node", Refuses: "all"},
		{Name: "refresh", Short: "R", Help: "ignored; every value is written to the CIB, immediately or after its delay", Takes: "node", ReadOnly: true},
	},
	// Every command accepts these, because agents pass the same options to all their calls.
	GlobalOptions: "name delay set private section quiet wait lifetime",
	Precedence:    "refresh query",
	Exclusive:     []string{"name pattern", "all node"},
	OptionalValue: []string{"-Y", "--update-delay", "--update-delay-only"},
	Flags: func(fs *pflag.FlagSet) cmdline.Work {
		var a attrdCall
		fs.StringVarP(&a.Name, "name", "n", "", "name of the attribute")
		fs.StringVarP(&a.pattern, "pattern", "P", "", "act on all attributes whose names match this pattern")
		fs.StringVarP(&a.delay, "delay", "d", "", "how long to wait for further changes before writing")
		fs.StringVarP(&a.Node, "node", "N", "", "node to act on (default: the local node)")
		fs.BoolVarP(&a.all, "all", "A", false, "query all nodes")
		fs.BoolVarP(&a.Private, "private", "p", false, "never write the attribute to the CIB")
		fs.StringVarP(&a.Set, "set", "s", "", "id of the attribute set")
		fs.StringP("section", "S", "", "ignored; these attributes are always in the status section")
		fs.StringP("lifetime", "l", "", "ignored; these attributes always last until the node restarts")
		fs.StringP("wait", "W", "", "ignored; the command always waits until the daemon has the value")
		fs.BoolP("quiet", "q", false, "ignored; updates never print anything")
		cmdline.Hide(fs, "set", "section", "lifetime", "wait", "quiet")
		cmdline.Alias(fs, "value", "v", "update")
		fs.SetNormalizeFunc(longAliases(map[string]string{"update-delay-only": "update-delay"}))
		return onCluster(func(p *program, _ []string) error { return a.run(p) })
	},
}.Run

// attrdCall is a parsed call of attrd_updater.
type attrdCall struct {
	api.AttrUpdate
	pattern, delay string
	all            bool
}

func (a *attrdCall) run(p *program) (err error) {
	switch {
	case p.Command == "refresh":
		_, err := p.src.Client() // nothing to refresh; only fail if the call is for a CIB file
		return err
	case a.Name == "" && a.pattern == "":
		return exit.Errorf(exit.Usage, "specify an attribute with -n, or several with -P PATTERN")
	case p.Command == "":
		return exit.Errorf(exit.Usage, "specify a command: -U VALUE, -D or -Q")
	case !a.all:
		if a.Node, err = p.node(a.Node); err != nil {
			return err
		}
	}
	switch p.Command {
	case "query":
		return queryAttrd(p, a.AttrUpdate, a.pattern)
	case "update", "update-both":
		a.Value = &p.Value
	case "update-delay":
		a.DampenOnly, a.delay = true, cmp.Or(a.delay, strings.TrimSpace(p.Value))
	}
	if a.delay != "" || a.DampenOnly {
		ms, ok := effective.Millis(a.delay)
		if !ok {
			return exit.Errorf(exit.Usage, "%q is not a duration; use a value such as -d 5s, or a number of seconds", a.delay)
		}
		a.Dampen = new(api.FromDuration(time.Duration(ms) * time.Millisecond))
	}
	if a.pattern == "" {
		return p.updateAttrd(a.AttrUpdate)
	}
	list, err := p.matchingAttributes(a.AttrUpdate, a.pattern)
	for i := 0; err == nil && i < len(list); i++ { // stop at the first error
		a.Name = list[i].Name
		err = p.updateAttrd(a.AttrUpdate)
	}
	return err
}

// updateAttrd sets a transient attribute through the daemon. It fails for a CIB file.
func (p *program) updateAttrd(u api.AttrUpdate) error {
	if _, err := p.src.Client(); err != nil {
		return err
	}
	return p.setTransient(u)
}

// matchingAttributes returns the daemon's attributes that match u or pattern, including those not yet in the CIB.
func (p *program) matchingAttributes(u api.AttrUpdate, pattern string) ([]api.Attr, error) {
	if _, err := p.src.Client(); err != nil {
		return nil, err
	}
	list, err := p.transient(u.Node, u.Name)
	if err != nil || pattern == "" {
		return list, err
	}
	return matching(list, pattern)
}

func queryAttrd(p *program, u api.AttrUpdate, pattern string) error {
	list, err := p.matchingAttributes(u, pattern)
	if err != nil {
		return err
	}
	if len(list) == 0 {
		return exit.Errorf(exit.NoSuch, "there is no attribute %s on %s", cmp.Or(u.Name, pattern), cmp.Or(u.Node, "any node"))
	}
	for _, a := range list {
		if p.XML != nil {
			p.XML.Add(cib.New("attribute", "name", a.Name, "value", a.Value, "host", a.Node))
			continue
		}
		p.Printf("name=\"%s\" host=\"%s\" value=\"%s\"\n", a.Name, a.Node, a.Value)
	}
	return nil
}
