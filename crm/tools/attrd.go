package tools

import (
	"cmp"
	"time"

	"github.com/spf13/pflag"

	"systole/crm/api"
	"systole/crm/cib"
	"systole/crm/effective"
	"systole/crm/exit"
	"systole/crm/tools/call"
)

// AttrdUpdater is attrd_updater: transient attributes of nodes.
var AttrdUpdater = call.Tool{
	Name:  "attrd_updater",
	About: "change and ask for transient attributes of nodes",
	Notes: "\nExample: count a reachable host, writing no more often than every five seconds\n  attrd_updater -n pingd -U 100 -d 5s\n",
	Flags: func(fs *pflag.FlagSet) call.Work {
		name := fs.StringP("name", "n", "", "name of the attribute")
		pattern := fs.StringP("pattern", "P", "", "all attributes whose names match")
		update := fs.StringP("update", "U", "", "set the value, written after the delay")
		updateOld := fs.StringP("value", "v", "", "")
		both := fs.StringP("update-both", "B", "", "set value and delay")
		delayOnly := fs.StringP("update-delay", "Y", "", "set the delay")
		query := fs.BoolP("query", "Q", false, "print the value")
		del := fs.BoolP("delete", "D", false, "delete the attribute")
		refresh := fs.BoolP("refresh", "R", false, "write everything to the CIB again")
		delay := fs.StringP("delay", "d", "", "how long to wait for further changes before writing")
		set := fs.StringP("set", "s", "", "")
		fs.StringP("section", "S", "", "")
		node := fs.StringP("node", "N", "", "the node, by default this one")
		all := fs.BoolP("all", "A", false, "of all nodes")
		private := fs.BoolP("private", "p", false, "never write it to the CIB")
		fs.BoolP("quiet", "q", false, "")
		fs.StringP("wait", "W", "", "")
		fs.StringP("lifetime", "l", "", "")
		for _, h := range []string{"value", "set", "section", "quiet", "wait", "lifetime"} {
			fs.Lookup(h).Hidden = true
		}
		fs.SetNormalizeFunc(renamed(map[string]string{"update-delay-only": "update-delay"}))
		return onCluster(func(p *program, _ []string) error {
			u := api.AttrUpdate{Node: *node, Name: *name, Private: *private, Set: *set}
			if *refresh {
				_, err := p.client()
				return err // everything is in the CIB already, or waits its time
			}
			if *name == "" && *pattern == "" {
				return exit.Errorf(exit.Usage, "name the attribute with -n, or several with -P PATTERN")
			}
			switch {
			case *name != "" && *pattern != "":
				return exit.Errorf(exit.Usage, "give either -n NAME or -P PATTERN")
			case *all && !*query:
				return exit.Errorf(exit.Usage, "--all is only for --query; to change another node's attribute, name it with -N")
			case *all:
				u.Node = ""
			case u.Node == "" || u.Node == "localhost":
				n, err := p.localNode()
				if err != nil {
					return err
				}
				u.Node = n
			}
			if *query {
				return askAttrd(p, u, *pattern)
			}
			value := *update
			hasDelay := fs.Changed("delay")
			switch {
			case fs.Changed("value"):
				value = *updateOld
			case fs.Changed("update-both"):
				value = *both
			case fs.Changed("update-delay"):
				u.DampenOnly, hasDelay = true, true
				if *delay == "" {
					*delay = *delayOnly
				}
			}
			if hasDelay {
				ms, ok := effective.Millis(*delay)
				if !ok {
					return exit.Errorf(exit.Usage, "%q is not a time; write 5s or a number of seconds", *delay)
				}
				d := api.FromDuration(time.Duration(ms) * time.Millisecond)
				u.Dampen = &d
			}
			if !*del && !u.DampenOnly {
				if !fs.Changed("update") && !fs.Changed("value") && !fs.Changed("update-both") {
					return exit.Errorf(exit.Usage, "say what to do: -U VALUE, -D or -Q")
				}
				u.Value = &value
			}
			if *pattern == "" {
				return p.updateAttrd(u)
			}
			list, err := p.chosenAttributes(u, *pattern)
			for i := 0; err == nil && i < len(list); i++ {
				u.Name = list[i].Name
				err = p.updateAttrd(u)
			}
			return err
		})
	},
}.Run

// updateAttrd needs the daemon: a file has no attribute manager.
func (p *program) updateAttrd(u api.AttrUpdate) error {
	if _, err := p.client(); err != nil {
		return err
	}
	return p.setTransient(u)
}

// chosenAttributes returns the attributes with the name or pattern of a command as the daemon has them, written or not.
func (p *program) chosenAttributes(u api.AttrUpdate, pattern string) ([]api.Attr, error) {
	if _, err := p.client(); err != nil {
		return nil, err
	}
	list, err := p.transient(u.Node, u.Name)
	if err != nil || pattern == "" {
		return list, err
	}
	return matching(list, pattern)
}

func askAttrd(p *program, u api.AttrUpdate, pattern string) error {
	list, err := p.chosenAttributes(u, pattern)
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
