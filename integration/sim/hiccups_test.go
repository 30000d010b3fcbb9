package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// trio is three machines with a database, a disk, an address that is tied to the disk, and two quick addresses.
func trio(fencing bool, rideOut time.Duration, s story) Options {
	d := deadlines{rideOut: rideOut, tied: true, unfenced: fencing, promotes: true}
	return Options{Nodes: 3, Links: 1, mode: &mode{fencing: fencing}, deadlines: &d, story: s}
}

// duo is a pair with the default ride-out.
func duo(m *mode, s story) Options {
	return Options{Nodes: 2, Links: 1, mode: m, deadlines: &deadlines{rideOut: defaultRideOut}, story: s}
}

func withGuest(o Options) Options {
	o.deadlines.migrates = true
	return o
}

func playOnce(t *testing.T, name string, o Options) {
	o.Seed += setting(t, "SYSTOLE_SEED", 1)
	t.Run(name, func(t *testing.T) {
		if r := bubble(t, o); len(r.Problems) > 0 {
			t.Errorf("%d nodes, %s:\n%s\n\n%s", r.Nodes, r.Mode, strings.Join(r.Problems, "\n"), r.Trace)
		}
	})
}

// TestHiccups tells each story once. SYSTOLE_SEED varies them. The mutants use their names.
func TestHiccups(t *testing.T) {
	for name, o := range map[string]Options{
		"cut":        trio(false, defaultRideOut, shortHiccup(noNetwork, activeFollower)),
		"switch":     trio(true, defaultRideOut, shortHiccup(noNetwork, allMachines)),
		"pause":      trio(true, defaultRideOut, shortHiccup(pause, activeDC)),
		"standstill": trio(true, shortRideOut, shortHiccup(standstill, activeFollower)),
		"spread":     trio(false, shortRideOut, spreadHiccups),
		"lost":       trio(false, 20*time.Second, longHiccup(noNetwork, activeFollower)), // longer than the give-up bound
		"overslept":  trio(false, shortRideOut, longHiccup(standstill, activeFollower)),
		"transition": trio(true, shortRideOut, hiccupInTransition(noNetwork, activeFollower)),
		"killed":     trio(true, shortRideOut, killedInHiccup(activeFollower)),
		"untied":     trio(false, shortRideOut, untiedInHiccup),
		"refreshed":  trio(true, shortRideOut, refreshedInHiccup),
		"shedding":   trio(false, shortRideOut, backWhileShedding),
		"stopping":   trio(true, shortRideOut, backWhileStopping),
		"delay":      trio(true, shortRideOut, backBeforeFencing(pause)),
		"lie":        trio(true, shortRideOut, falselySeenOff),
		"flapping":   trio(true, shortRideOut, flappingLink(activeDC)),
		"one disk":   trio(true, defaultRideOut, stalledDisks(activeDC, diskTimeout*3/4)),
		"all disks":  trio(true, defaultRideOut, stalledDisks(allMachines, diskTimeout*5/4)),

		"pair migrates":        withGuest(duo(fencingAndGateway, pausedInMigration)),
		"pair paused":          duo(fencingAndGateway, shortHiccup(pause, activeDC)),
		"pair without network": duo(addressesAndGateway, shortHiccup(noNetwork, allMachines)),
	} {
		playOnce(t, name, o)
	}
}

// TestDrawnHiccups lets seeds choose the cluster and the story. Without the random faults that is cheap.
func TestDrawnHiccups(t *testing.T) {
	count := uint64(2)
	if long() {
		count = 96
	}
	for i := range setting(t, "SYSTOLE_COUNT", count) {
		playOnce(t, fmt.Sprint(i), Options{Seed: i, Nodes: int(setting(t, "SYSTOLE_SIM_NODES", 0)), story: drawnHiccup})
	}
}

func TestDeadWitness(t *testing.T) {
	playOnce(t, "DC", trio(true, shortRideOut, deadWitness(true, false)))
}
