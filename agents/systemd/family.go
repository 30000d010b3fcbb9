package systemd

import (
	"cmp"
	"context"
	"errors"
	"slices"
)

// Member is a unit that does some of a resource's work: the resource's own unit, or one of its parts.
type Member struct {
	Unit string // its own name, not an alias
	// Stopped means fully stopped. It is false for a unit that is starting or stopping.
	Stopped bool
}

// Family returns the named unit and, recursively, the units that it activates or consists of ([State.Parts]). It leaves out the
// parts listed in resources, which the cluster manages separately. The result is empty without systemd.
func (c Config) Family(ctx context.Context, name string, resources []string) (all []Member, err error) {
	head, err := c.New(name)
	if err != nil {
		return nil, nil // no unit has such a name
	}
	bus, err := c.dial(ctx)
	if errors.Is(err, ErrNoSystemd) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer bus.Close()
	units := []string{head.unit}
	for i := 0; i < len(units); i++ {
		st, err := bus.State(ctx, units[i])
		if refusal(err) { // systemd does not take the name
			continue
		}
		if err != nil {
			return nil, err
		}
		all = append(all, Member{cmp.Or(st.ID, units[i]), st.phase() == stopped})
		for _, part := range st.Parts {
			isResource := slices.ContainsFunc(resources, func(other string) bool { return unitName(other) == part })
			supportedType := unitName(part) == part
			if !isResource && supportedType && !slices.Contains(units, part) {
				units = append(units, part)
			}
		}
	}
	return all, nil
}
