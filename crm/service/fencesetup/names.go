package fencesetup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"systole/crm/api/exit"
)

// This file finds each node among the virtual machines of a hypervisor. Only an exact name matches: a guess could fence the wrong one.

// listedMachine is one line of a fence agent's "list" output. plug identifies the machine; alias is its name if plug is a number.
type listedMachine struct{ plug, alias string }

func parseList(output string) (all []listedMachine) {
	for line := range strings.Lines(output) {
		plug, alias, found := strings.Cut(strings.TrimSpace(line), ",")
		if found && plug != "" {
			all = append(all, listedMachine{plug, alias})
		}
	}
	return all
}

// sameHost reports whether two host names are equal, ignoring case and a domain that only one of them has.
func sameHost(a, b string) bool {
	shortA, _, _ := strings.Cut(a, ".")
	shortB, _, _ := strings.Cut(b, ".")
	return strings.EqualFold(a, b) || strings.EqualFold(shortA, b) || strings.EqualFold(a, shortB)
}

func matching(machines []listedMachine, names ...string) (found []listedMachine) {
	for _, m := range machines {
		if slices.ContainsFunc(names, func(name string) bool { return sameHost(cmp.Or(m.alias, m.plug), name) }) {
			found = append(found, m)
		}
	}
	return found
}

func (p *Plan) findMachines(ctx context.Context) (err error) {
	for _, d := range p.Devices {
		if !p.Kind.listsMachines || d.params["plug"] != "" {
			continue
		}
		if d.params["plug"], err = p.findMachine(ctx, d); err != nil {
			return err
		}
	}
	return nil
}

// findMachine returns the plug of the device's target. If no machine or several have the node's name, it asks the user.
func (p *Plan) findMachine(ctx context.Context, d Device) (plug string, _ error) {
	node := d.targets[0]
	hostname, err := p.Machines.Run(ctx, node, Script{Name: "hostname"})
	if err != nil {
		return "", err
	}
	answer, err := p.ask(ctx, d.runners[0], d, "list", "")
	if err != nil {
		return "", err
	}
	machines := parseList(answer.Output)
	var reason string
	switch found := matching(machines, node, hostname); {
	case len(found) == 1:
		p.Person.Print(fmt.Sprintf("Found %s on %s: %s.", node, d.params["ip"], describe(found)))
		return found[0].plug, nil
	case len(machines) == 0:
		return "", exit.Errorf(exit.Unsatisfied, "%s shows no machines to %s; check that user's permissions", d.params["ip"], d.params["username"])
	case len(found) == 0:
		reason = fmt.Sprintf("%s has no machine named %s, only %s", d.params["ip"], node, describe(machines))
	default:
		reason = fmt.Sprintf("%s has several machines named %s: %s", d.params["ip"], node, describe(found))
	}
	if plug = p.Person.Ask(node+".plug", reason); plug == "" {
		return "", exit.Errorf(exit.Unsatisfied, "%s; choose one with %s.plug=VALUE", reason, node)
	}
	return plug, nil
}

// machinesShown keeps a large site's list readable.
const machinesShown = 20

func describe(machines []listedMachine) string {
	var names []string
	for _, m := range machines[:min(len(machines), machinesShown)] {
		name := m.plug
		if m.alias != "" {
			name += " (" + m.alias + ")"
		}
		names = append(names, name)
	}
	if more := len(machines) - machinesShown; more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(names, ", ")
}
