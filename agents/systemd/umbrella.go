package systemd

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
)

// This file recognises a unit that only groups others, and so stays active when their servers die.

// RealUnits returns the services behind an umbrella unit, sorted and without ".service": "postgresql@15-main" for "postgresql".
// An umbrella is a target, or a oneshot service whose commands do nothing. For any other unit, the result is nil.
func (c Config) RealUnits(ctx context.Context, name string) ([]string, error) {
	bus, err := c.dial(ctx)
	if err != nil {
		return nil, err
	}
	defer bus.Close()
	if filepath.Ext(name) != ".target" {
		name = unitName(name)
	}
	return realUnits(ctx, bus, name)
}

func realUnits(ctx context.Context, bus Bus, umbrella string) (names []string, _ error) {
	units := []string{umbrella}
	for i := 0; i < len(units); i++ {
		st, err := bus.State(ctx, units[i])
		if err != nil {
			return nil, err
		}
		name, isService := strings.CutSuffix(units[i], ".service")
		switch {
		case filepath.Ext(units[i]) == ".target", st.launch.doesNothing():
			units = append(units, slices.DeleteFunc(st.deps.grouped(), func(u string) bool { return slices.Contains(units, u) })...)
		case i > 0 && isService && st.Load == "loaded":
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, nil
}

// dependencies are the units that a unit pulls in or consists of (systemd.unit(5)).
type dependencies struct {
	wants, consistsOf []string
	requires          []string // also by Requisite and BindsTo
}

// grouped returns the units behind an umbrella. It takes the first of these sets that is not empty: the units that are PartOf
// the umbrella and are also started by it; all units that are PartOf it; the services that it starts.
func (t dependencies) grouped() []string {
	started := slices.Compact(slices.Sorted(slices.Values(slices.Concat(t.wants, t.requires))))
	startedParts := slices.DeleteFunc(slices.Clone(started), func(u string) bool { return !slices.Contains(t.consistsOf, u) })
	switch {
	case len(startedParts) > 0:
		return startedParts
	case len(t.consistsOf) > 0:
		return slices.Clone(t.consistsOf)
	}
	return slices.DeleteFunc(started, func(u string) bool { return filepath.Ext(u) != ".service" || strings.HasPrefix(u, "systemd-") })
}

// doesNothing reports whether the service is a oneshot whose commands do nothing, such as /bin/true.
func (l launch) doesNothing() bool {
	return l.oneshot && !slices.ContainsFunc(l.main, commandLine.works)
}

func (c commandLine) works() bool {
	program := filepath.Base(c.path)
	if strings.HasSuffix(program, "sh") && len(c.args) == 2 && c.args[0] == "-c" {
		program = c.args[1]
	}
	return !slices.Contains([]string{"true", "echo", ":", "exit 0"}, program)
}
