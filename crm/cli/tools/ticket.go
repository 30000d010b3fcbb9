package tools

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"systole/crm/admin/change"
	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/cli/tools/cmdline"
	"systole/crm/config/cib"
	"systole/crm/planning/status"
)

// ticketCall is a parsed call of crm_ticket.
type ticketCall struct {
	ticket, fallback   string
	hasFallback, force bool
	names, values      repeated // the attributes to set: names[i] gets values[i]
}

// CrmTicket is the program crm_ticket. A ticket allows one of several sites to run the resources that depend on it.
var CrmTicket = cmdline.Tool{
	Name:  "crm_ticket",
	About: "manage the tickets that allow a site to run resources",
	Commands: []cmdline.Command{
		{Name: "info", Short: "l", Help: "list tickets", ReadOnly: true},
		{Name: "details", Short: "L", Help: "list tickets with all their attributes", ReadOnly: true},
		{Name: "raw", Short: "w", Help: "list the ids of tickets", ReadOnly: true},
		{Name: "query-xml", Short: "q", Help: "print the ticket's XML", ReadOnly: true},
		{Name: "constraints", Short: "c", Help: "print the constraints that depend on tickets", ReadOnly: true},
		{Name: "set-attr", Short: "S", Help: "set an `attribute`, with -v", Takes: "attr-value grant revoke standby activate"},
		{Name: "grant", Short: "g", Help: "grant the ticket to this site (requires --force)", Takes: "standby activate"},
		{Name: "revoke", Short: "r", Help: "revoke the ticket from this site (requires --force)", Takes: "standby activate"},
		{Name: "standby", Short: "s", Help: "put the ticket in standby, cleanly stopping the resources that depend on it"},
		{Name: "activate", Short: "a", Help: "take the ticket out of standby"},
		{Name: "cleanup", Short: "C", Help: "delete the ticket's state"},
		{Name: "get-attr", Short: "G", Help: "print an `attribute`", Takes: "default", ReadOnly: true},
		{Name: "delete-attr", Short: "D", Help: "delete an `attribute`"},
	},
	Default:       "info",
	GlobalOptions: "ticket force quiet",
	Exclusive:     []string{"grant revoke", "standby activate"},
	Flags: func(fs *pflag.FlagSet) cmdline.Work {
		a := &ticketCall{}
		fs.StringVarP(&a.ticket, "ticket", "t", "", "ticket to act on")
		fs.VarP(&a.values, "attr-value", "v", "value to set; -S and -v may be repeated")
		fs.Lookup("set-attr").Value = &a.names
		fs.StringVarP(&a.fallback, "default", "d", "", "value to print if the attribute is not set")
		fs.BoolVarP(&a.force, "force", "f", false, "confirm a grant or revoke")
		fs.BoolP("quiet", "Q", false, "ignored; changes never print anything")
		fs.StringP("set-name", "n", "", "ignored; a ticket has no attribute sets")
		fs.StringP("nvpair", "i", "", "ignored; a ticket's attributes have no ids")
		cmdline.Hide(fs, "quiet", "set-name", "nvpair")
		return onCluster(func(p *program, _ []string) error {
			a.hasFallback = fs.Changed("default")
			if len(a.names) != len(a.values) || slices.Contains(a.values, "") {
				return exit.Errorf(exit.Usage, "specify the value with -v, once for each -S")
			}
			for _, s := range []struct{ option, name, value string }{
				{"grant", "granted", "true"}, {"revoke", "granted", "false"}, {"standby", "standby", "true"}, {"activate", "standby", "false"},
			} {
				if fs.Changed(s.option) {
					a.names, a.values = append(a.names, s.name), append(a.values, s.value)
				}
			}
			return a.run(p, p.Command, p.Value)
		})
	},
}.Run

// repeated is the value of an option that may be given more than once.
type repeated []string

func (r *repeated) Set(v string) error { *r = append(*r, v); return nil }
func (r *repeated) String() string     { return strings.Join(*r, " ") }
func (r *repeated) Type() string       { return "strings" }

func (a *ticketCall) run(p *program, command, param string) error {
	switch command {
	case "info", "details", "raw":
		return a.list(p, command)
	case "query-xml":
		return a.queryXML(p)
	case "constraints":
		return a.constraints(p)
	}
	if a.ticket == "" {
		return exit.Errorf(exit.Usage, "specify the ticket with -t")
	}
	if slices.Contains(a.names, "id") || command == "delete-attr" && param == "id" {
		return exit.Errorf(exit.Usage, "the id attribute is the name of the ticket and cannot be changed")
	}
	switch command {
	case "get-attr":
		return a.get(p, param)
	case "delete-attr":
		if param == "granted" && !a.force {
			return a.forceRequired("revoke")
		}
		return a.edit(p, func(t *cib.Element) *cib.Element { return t.Without(param) })
	case "cleanup":
		return a.cleanup(p)
	}
	return a.set(p)
}

// forceRequired returns the error for a grant or revoke without --force, which explains the risk.
func (a *ticketCall) forceRequired(command string) error {
	if command == "grant" {
		return exit.Errorf(exit.InsufficientPriv, "%s was not granted: if another site holds the ticket, both sites would run the same resources; check the other sites, then repeat the command with --force", a.ticket)
	}
	return exit.Errorf(exit.InsufficientPriv, "%s was not revoked, because revoking it would trigger the loss-policy of the resources that depend on it; stop those resources cleanly (crm_ticket --standby --ticket %[1]s), "+
		"then repeat the command with --force", a.ticket)
}

func (a *ticketCall) list(p *program, how string) error {
	_, s, err := p.state()
	if err != nil {
		return err
	}
	seen := false
	for _, t := range s.Tickets {
		if a.ticket != "" && t.ID != a.ticket {
			continue
		}
		seen = true
		switch {
		case p.XML != nil:
			p.XML.Within("tickets", cib.New("ticket", "id", t.ID, "status", map[bool]string{true: "granted", false: "revoked"}[t.Granted], "standby", strconv.FormatBool(t.Standby)))
		case how == "raw":
			p.Println(t.ID)
		default:
			p.ticketLine(t, how == "details")
		}
	}
	if a.ticket != "" && !seen {
		return exit.Errorf(exit.NoSuch, "there is no ticket %s", a.ticket)
	}
	return nil
}

func (p *program) ticketLine(t status.Ticket, details bool) {
	state := "revoked "
	if t.Granted {
		state = "granted "
	}
	standby := "          "
	if t.Standby {
		standby = "[standby] "
	}
	var granted string
	if at, ok := parseEpoch(t.LastGranted); ok {
		granted = "last-granted='" + at.Format(time.ANSIC) + "'"
	}
	if details {
		parts := []string{"granted=" + strconv.FormatBool(t.Granted), "standby=" + strconv.FormatBool(t.Standby)}
		if granted != "" {
			parts = append(parts, granted)
		}
		for _, name := range slices.Sorted(maps.Keys(t.Attributes)) {
			if name != "granted" && name != "standby" && name != "last-granted" {
				parts = append(parts, name+"="+t.Attributes[name])
			}
		}
		p.Printf("%s\t%s%s(%s)\n", t.ID, state, strings.TrimLeft(standby, " "), strings.Join(parts, ", "))
		return
	}
	p.Printf("%s\t%s%s%s\n", t.ID, state, standby, granted)
}

// stateOf finds the ticket's entry in the status section.
func stateOf(root *cib.Element, ticket string) *cib.Element {
	for t := range root.Path("status", "tickets").Each("ticket_state") {
		if t.ID() == ticket {
			return t
		}
	}
	return nil
}

func (a *ticketCall) queryXML(p *program) error {
	c, _, err := p.state()
	if err != nil {
		return err
	}
	t := stateOf(c.Root(), a.ticket)
	if a.ticket == "" {
		_, t = change.Tickets(c.Root())
	}
	if t == nil {
		return exit.Errorf(exit.NoSuch, "there is no ticket %s", a.ticket)
	}
	if p.XML != nil {
		p.XML.Add(t)
	}
	p.Printf("State XML:\n\n%s\n", t)
	return nil
}

func (a *ticketCall) constraints(p *program) error {
	c, _, err := p.state()
	if err != nil {
		return err
	}
	found := false
	for e := range c.Configuration().Child("constraints").Each("rsc_ticket") {
		if a.ticket == "" || e.Get("ticket") == a.ticket {
			if !found {
				p.Printf("Constraints XML:\n\n")
			}
			found = true
			p.Println(e)
			if p.XML != nil {
				p.XML.Within("constraints", e)
			}
		}
	}
	if !found {
		return exit.Errorf(exit.NoSuch, "no constraint depends on that ticket")
	}
	return nil
}

func (a *ticketCall) get(p *program, name string) error {
	c, _, err := p.state()
	if err != nil {
		return err
	}
	t := stateOf(c.Root(), a.ticket)
	value, ok := "", false
	if t != nil {
		value, ok = t.Lookup(name)
	}
	switch {
	case ok:
	case a.hasFallback:
		value = a.fallback
	default:
		return cmdline.ExitSilently(exit.NoSuch)
	}
	p.printValue("value", value)
	return nil
}

// set sets attributes of the ticket. A new grant also sets last-granted.
func (a *ticketCall) set(p *program) error {
	for i, name := range a.names {
		switch {
		case !cib.IsName(name):
			return exit.Errorf(exit.Usage, "%q is not a valid attribute name; use letters, digits and hyphens", name)
		case name == "granted" && !a.force:
			return a.forceRequired(map[bool]string{true: "grant", false: "revoke"}[cib.True(a.values[i])])
		}
	}
	return a.edit(p, func(t *cib.Element) *cib.Element {
		for i, name := range a.names {
			if name == "granted" && cib.True(a.values[i]) && !cib.True(t.Get(name)) {
				t = t.With("last-granted", fmt.Sprint(p.now.Unix()))
			}
			t = t.With(name, a.values[i])
		}
		return t
	})
}

// edit applies f to the ticket's <ticket_state>. A missing element is created only if f adds something to it.
func (a *ticketCall) edit(p *program, f func(t *cib.Element) *cib.Element) error {
	_, _, err := p.src.Update(p.Ctx, source.Change{Client: "crm_ticket"}, func(root *cib.Element) (*cib.Element, error) {
		if t := stateOf(root, a.ticket); t != nil {
			return change.With(root, t, f(t)), nil
		}
		empty := cib.New("ticket_state", "id", a.ticket)
		t := f(empty)
		if cib.Equal(t, empty) {
			return root, nil
		}
		root, tickets := change.Tickets(root)
		return change.With(root, tickets, tickets.Append(t)), nil
	})
	return err
}

func (a *ticketCall) cleanup(p *program) error {
	if !a.force {
		c, _, err := p.state()
		if err != nil {
			return err
		}
		if t := stateOf(c.Root(), a.ticket); t != nil && cib.True(t.Get("granted")) {
			return a.forceRequired("revoke")
		}
	}
	_, _, err := p.src.Write(p.Ctx, source.Change{Client: "crm_ticket", Ops: []cib.Op{{Kind: cib.OpDelete, Section: "status", Data: cib.New("ticket_state", "id", a.ticket)}}})
	return err
}
