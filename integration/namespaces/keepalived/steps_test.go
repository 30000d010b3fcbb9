package keepalived

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
)

// This file draws the steps. It knows neither program.

// What can be wrong with a device, a script or the power; "" is nothing.
const (
	unplugged = "loses its link"
	down      = "is set down"
	deleted   = "is deleted"
	failing   = "fails"
	cut       = "is cut"
	shutDown  = "is switched off in good order"
)

const power = "power"

// step gives one part of a machine a new condition. That of a file is its number.
type step struct {
	machine   int
	part      string
	condition string
}

func (s step) String() string {
	if s.condition == "" {
		return fmt.Sprintf("%s: %s is back", names[s.machine], s.part)
	}
	return fmt.Sprintf("%s: %s %s", names[s.machine], s.part, s.condition)
}

var names = [2]string{"a", "b"}

// meets says whether the machine that broken[i] has shut down would boot within reach of a peer that went on alone. Otherwise
// it stops everything when they meet, unlike keepalived (rule P8 of crm/control/pair, and docs/migrating.md).
func (s site) meets(broken []step, i int) bool {
	return !slices.ContainsFunc(broken[i+1:], func(b step) bool { return b.part == power }) &&
		!slices.ContainsFunc(broken, func(b step) bool { return s.oneCable && b.part == "eth1" })
}

// lacks says whether the last of some steps for a part has broken it.
func lacks(steps []step, machine int, part string) bool {
	for _, s := range slices.Backward(steps) {
		if s.machine == machine && s.part == part {
			return s.condition != ""
		}
	}
	return false
}

// stranded says whether a machine has neither a carrier nor its peer after some steps. It then starts nothing, not even a notify
// script, until the carrier has been back for a while (rule P7 of crm/control/pair).
func (s site) stranded(steps []step, machine int) bool {
	return lacks(steps, machine, "eth1") && (s.oneCable || lacks(steps, 1-machine, power))
}

// draw returns the steps for a site whose machines are off. The more is broken, the likelier a repair is.
func (s site) draw(seed uint64, count int) []step {
	random := rand.New(rand.NewPCG(seed, uint64(slices.IndexFunc(sites, func(o site) bool { return o.name == s.name }))))
	var faults []step
	for m := range names {
		add := func(part string, conditions ...string) {
			for _, c := range conditions {
				faults = append(faults, step{m, part, c})
			}
		}
		add(power, cut, cut, shutDown)
		for _, d := range s.devices {
			add(d, unplugged, down, deleted)
		}
		for _, name := range s.scripts {
			add(name, failing, failing, failing)
		}
		for _, name := range slices.Sorted(maps.Keys(s.files)) {
			for _, n := range s.files[name] {
				add(name, fmt.Sprint(n))
			}
		}
	}
	steps := []step{{0, power, ""}, {1, power, ""}}
	var broken []step
	for len(steps) < count {
		next := faults[random.IntN(len(faults))]
		if i := random.IntN(3); i < len(broken) {
			if broken[i].condition == shutDown && !s.meets(broken, i) {
				continue
			}
			if broken[i].part == power && s.stranded(steps, broken[i].machine) {
				continue
			}
			next = step{broken[i].machine, broken[i].part, ""}
			broken = slices.Delete(broken, i, i+1)
		} else if slices.ContainsFunc(broken, func(b step) bool { return b.machine == next.machine && b.part == next.part }) {
			continue
		} else if (next.machine == 1 || slices.ContainsFunc(broken, func(b step) bool { return b.machine == next.machine })) && random.IntN(2) == 0 {
			continue // it would most likely move nothing
		} else {
			broken = append(broken, next)
		}
		steps = append(steps, next)
	}
	return steps
}
