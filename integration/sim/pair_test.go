package sim

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/crm/control/pair"
)

var (
	withFencing         = &mode{fencing: true}
	withAddresses       = &mode{takeover: pair.Addresses}
	withEverything      = &mode{takeover: pair.Everything, tieBreaker: true}
	fencingAndGateway   = &mode{fencing: true, tieBreaker: true}
	addressesAndGateway = &mode{takeover: pair.Addresses, tieBreaker: true}
)

// pairStories are told by TestPair. The mutants of the pair's rules use them too.
var pairStories = map[string]Options{
	"boots without contact":      {Nodes: 2, mode: &mode{fencing: true, takeover: pair.Addresses}, story: twoClaimants(true, true, false)},
	"cut cable":                  {Nodes: 2, mode: withAddresses, story: cutCable},
	"two claimants meet":         {Nodes: 2, mode: withAddresses, story: twoClaimants(false, false, true)},
	"the active machine returns": {Nodes: 2, mode: withAddresses, story: activeReturns(false)},
	"false confirmations":        {Nodes: 2, mode: &mode{}, story: falseConfirmations},
	"the idle DC leaves":         {Nodes: 2, mode: &mode{}, story: idleGoes(true, true)},
	"a hung disk":                {Nodes: 2, mode: &mode{fencing: true}, story: brokenPeer(diskHangs, true, false)},
	"one of three leaves":        {Nodes: 3, story: changeMembers(true, false)},

	"a fence race":                    {Nodes: 2, Links: 1, mode: withFencing, story: fenceRace(activeOne, idleOne, 0)},
	"a delay protects the idle one":   {Nodes: 2, Links: 1, mode: withFencing, story: fenceRace(activeOne, idleOne, 5*time.Second)},
	"a delay protects the active one": {Nodes: 2, mode: fencingAndGateway, story: fenceRace(idleOne, activeOne, 5*time.Second)},
	"both look dead":                  {Nodes: 2, mode: fencingAndGateway, story: bothSeemDead(activeOne)},
	"only one is in touch":            {Nodes: 2, Links: 1, mode: fencingAndGateway, story: halfContact(activeOne, activeOne)},
	"the switch reboots":              {Nodes: 2, mode: fencingAndGateway, story: switchReboots(activeOne, false)},
	"a distant switch reboots":        {Nodes: 2, mode: fencingAndGateway, story: switchReboots(idleOne, true)},
	"the idle one loses its link":     {Nodes: 2, Links: 1, mode: withFencing, story: lostCarrier(idleOne, idleOne)},
	"the idle one loses both links":   {Nodes: 2, Links: 2, mode: withFencing, story: lostCarrier(activeOne, idleOne)},
	"the active one loses its link":   {Nodes: 2, Links: 1, mode: withFencing, story: lostCarrier(activeOne, activeOne)},
	"the active one loses both links": {Nodes: 2, Links: 2, mode: withFencing, story: lostCarrier(idleOne, activeOne)},
	"the active one is deaf":          {Nodes: 2, mode: addressesAndGateway, story: deafActive(activeOne)},
	"the gateway drops pings":         {Nodes: 2, mode: addressesAndGateway, story: gatewayDropsPings(activeOne, activeOne)},
	"node maintenance":                {Nodes: 2, mode: withEverything, story: nodeMaintenance(activeOne, activeOne)},

	"active without LAN":   {Nodes: 2, lan: true, mode: addressesAndGateway, story: lostLAN(activeOne, activeOne)},
	"idle without LAN":     {Nodes: 2, lan: true, mode: withAddresses, story: lostLAN(activeOne, idleOne)},
	"data follows the LAN": {Nodes: 2, lan: true, mode: withEverything, story: lostLAN(idleOne, activeOne)},
	"fenced without LAN":   {Nodes: 2, lan: true, Links: 1, mode: withFencing, story: lostLAN(activeOne, activeOne)},
	"both without LAN":     {Nodes: 2, lan: true, mode: withAddresses, story: lanSwitchFails(activeOne)},
	"crossover, idle dies": {Nodes: 2, lan: true, mode: withEverything, story: crossoverLAN(activeOne, idleOne)},
	"crossover, busy dies": {Nodes: 2, lan: true, mode: withAddresses, story: crossoverLAN(activeOne, activeOne)},

	"the first to leave boots first": {Nodes: 2, mode: withAddresses, story: bothShutDown(activeOne, false)},
	"the last to leave boots first":  {Nodes: 2, mode: withAddresses, story: bothShutDown(activeOne, true)},
	"a stop fails in a shutdown":     {Nodes: 2, mode: &mode{}, story: failedShutdown(activeOne)},
	"a stop fails on the DC":         {Nodes: 2, mode: withFencing, story: failedStop(activeOne)},
	"a stop fails on the other one":  {Nodes: 2, mode: fencingAndGateway, story: failedStop(idleOne)},

	"an old proof":                 {Nodes: 2, mode: withFencing, story: trueConfirmation(activeOne, soundNetwork)},
	"an old proof and a late port": {Nodes: 2, mode: fencingAndGateway, story: trueConfirmation(activeOne, latePort)},
	"an old proof and no carrier":  {Nodes: 2, mode: withFencing, story: trueConfirmation(idleOne, lateCarrier)},
	"a removed machine boots":      {Nodes: 2, mode: withFencing, story: trueConfirmation(activeOne, wasRemoved)},
	"a restored disk":              {Nodes: 2, mode: &mode{}, story: restore{dc: activeOne, restored: idleOne, taken: whileAlone}.play},
}

// TestPair tells the stories to clusters that have had no other faults. SYSTOLE_SEED varies them.
func TestPair(t *testing.T) {
	for name, o := range pairStories {
		playBothWays(t, name, o)
	}
}

// TestRestore tells some variants of the restored disk, and all with SYSTOLE_LONG.
func TestRestore(t *testing.T) {
	for i, r := range restores(activeOne, idleOne) {
		if i%13 != 5 && !long() {
			continue
		}
		name := fmt.Sprintf("taken %s, peer alone %v, off %v, confirmed %v, clock behind %v", r.taken, r.peerAlone, r.peerOff, r.confirmed, r.clockBehind)
		playBothWays(t, name, Options{Nodes: 2, mode: &mode{}, story: r.play})
	}
}

// TestDrawnStories lets seeds choose the mode, the story and its roles. Without the random faults that is cheap.
func TestDrawnStories(t *testing.T) {
	drawn := func(c *cluster, ctx context.Context) {
		draw(c, c.storiesWithRoles(draw(c, roles), draw(c, roles), c.rng.IntN(2) == 0))(c, ctx)
	}
	count := uint64(1)
	if long() {
		count = 96
	}
	for i := range setting(t, "SYSTOLE_COUNT", count) {
		seed := setting(t, "SYSTOLE_SEED", 1) + i
		if r := bubble(t, Options{Seed: seed, Nodes: 2, swapped: seed%2 == 0, story: drawn}); len(r.Problems) > 0 {
			t.Errorf("seed %d, %s:\n%s\n\n%s", seed, r.Mode, strings.Join(r.Problems, "\n"), r.Trace)
		}
	}
}

// contests are the stories in which a name could decide who wins.
var contests = []string{
	"boots without contact", "two claimants meet", "false confirmations", "a fence race", "a delay protects the idle one", "both look dead",
	"the active one loses its link", "an old proof", "a restored disk",
}

func long() bool { return os.Getenv("SYSTOLE_LONG") != "" }

// playBothWays plays a story. It plays it again with the names swapped if it is a contest, or with SYSTOLE_LONG.
func playBothWays(t *testing.T, name string, o Options) {
	o.Seed = setting(t, "SYSTOLE_SEED", 1)
	o.deadlines = &deadlines{rideOut: defaultRideOut}
	for _, o.swapped = range []bool{false, true} {
		if o.swapped && !long() && !slices.Contains(contests, name) {
			continue
		}
		t.Run(fmt.Sprint(name, ", swapped ", o.swapped), func(t *testing.T) {
			if r := bubble(t, o); len(r.Problems) > 0 {
				t.Errorf("%s:\n%s\n\n%s", r.Mode, strings.Join(r.Problems, "\n"), r.Trace)
			}
		})
	}
}

// A daemon that restarts during a partition believes for a moment that the two are together. The check for a fence race must not believe it.
func TestRestartInAPartitionIsNoContact(t *testing.T) {
	story := func(c *cluster, ctx context.Context) {
		active, idle := c.cast(ctx, idleOne)
		c.restart(ctx, active)
		c.net.Isolate(idle.addr())
		restarted := time.Now().Add(time.Second)
		active.comeBack(restarted)
		c.mustReach(active, pair.Together)
		time.Sleep(time.Second)
		c.world.mu.Lock()
		late := c.world.lastContact.Sub(restarted)
		c.world.mu.Unlock()
		if late > 0 {
			c.fail("the two count as in contact %v after a restart in a partition", late)
		}
	}
	playBothWays(t, "a reload", Options{Nodes: 2, Links: 1, mode: withFencing, story: story})
}
