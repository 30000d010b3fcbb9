// Package sim tests whole clusters in virtual time: it runs them, injects faults and checks
// that no rule of the product is ever broken.
//
// Each machine runs a complete crm/node: raft, leases, controller, scheduler and executor.
// Only what surrounds it is simulated: the network (fabric), the disk (store.Memory), the
// agents, the fencing devices, the kernel guard and the services themselves (world.go).
// Each machine's clock is a little too fast or too slow.
//
// The seed decides the size of the cluster, whether it has fencing, whether it has two links (links.go), and the mix of faults.
// Among them are defects of one protocol, of one direction, of large packets, of one link and of disks (halfbroken.go).
// Meanwhile a simulated administrator works (admin.go, acts.go, configuring.go). He uses the
// same API and the same functions as the tools: he changes, deletes and mistypes resources,
// moves and cleans them up, sets policies, maintenance and detect-within, and empties a disk.
//
// The seed also draws the option ride-out, and which addresses are quick. Machines are cut off or paused until about one of the two
// deadlines (hiccups.go), and the clock of a paused one may stand still. pause.go says exactly what may then run twice until it is repaired.
// A silence within the ride-out must cause no fencing, no stop of data and no failure (hiccupstories.go).
// Links also flap (flapping.go), and a machine may become a witness and die (witness.go).
//
// A database may fail to demote or stop in a planned move, while the administrator cleans up or refreshes (stubborn.go).
// He also sets needs-fencing and unfenced-takeover.
//
// In the first phase, faults happen. These rules must hold at every step (check.go, world.go):
//
//   - a resource is active on at most one machine, and so is each address or disk it uses,
//     even one that was configured earlier;
//   - a resource is stopped with the same parameters with which it was started;
//   - a resource starts only after the earlier machine has stopped it, is switched off, or
//     is silenced by its kernel guard;
//   - there is at most one DC lease at a time;
//   - every write that was acknowledged is seen by all later reads (porcupine checks this);
//   - two machines at the same index have the same CIB;
//   - a node without a lease stops everything in time, if its policy is to stop.
//
// Then all faults end, the administrator puts the configuration in order, and the cluster
// must serve everything again and come to rest.
//
// Last, a story happens to the cluster at rest (stories.go): a minority of the machines stays half-broken, one link of two
// fails, or a copy of a member runs. The healthy majority must commit a change, run all services and recover them from a
// crash, all within 45 s and the ride-out (mustWork). A broken link or a copy must not even cost a lease. TestHalfBroken plays each story once.
//
// A machine may also die while nobody confirms that (unconfirmed.go). What still runs must then outlast pauses and reloads.
//
// In another story, several services have slow operations while they are moved, migrated, stopped and crashed, and while the DC changes and
// daemons reload (tangle.go). Order and colocation must hold whenever an operation begins, none may begin twice or be cut short (parts.go), and
// an unrelated service must recover within a second.
//
// Every third seed is a pair (pair.go), with or without fencing, a tie-breaker and each value of two-node-takeover. It also has a network of
// clients from which a machine can be cut off, a gateway, fence devices that cannot be called back, orderly reboots, and an administrator who
// confirms what is true. Half of the pairs have their names swapped. The rules differ in this:
//
//   - what two-node-takeover covers may run twice, but not while the two are together, and two machines
//     answer for an address on one network only for a limited time;
//   - the two never switch each other off (devices.go);
//   - the DC of a branch is no DC, and its CIB is its own;
//   - after the last fault the two must be together again before the administrator does anything.
//
// Pairs have their own stories (pairstories.go), also about their networks (pairnetwork.go), shutdowns and failed stops (pairstops.go), and
// old proofs and restored disks (pairforks.go). A cluster of two or three may also change its size (members.go).
//
// Half of the pairs also have up to four auxiliaries (farm.go), which get most of the faults too. With any of them off, the pair must
// survive a shutdown, a crash and a cold start. Their address must never answer twice, nor fall silent in a failover of the pair.
//
// TestChain lets one cluster, with the settings that the templates write, live through many rounds of faults (chain.go, chainfaults.go).
// Its administrator runs the real crm, whose commands are cut off (terminal.go), and nobody cleans up. After each round the checks of
// integration/atrest must hold.
//
// TestPages runs the page check (crm/readiness/pages) on the holder of an address, with up to 60 sites (pages.go). Applications die and
// hang, owners close sites, and crowds meet rate limits (pageservers.go). The marks go through the CIB, and the scheduler moves the
// address (pagewatcher.go). pagerules.go says when it must move, and when it must not.
//
// outage_test.go uses the same cluster for one power cut at a time, and checks how long an address is down.
//
// A seed repeats exactly under the overlay that ./overlay writes for Go's runtime (./replay, bubble_test.go). That runtime never preempts a
// goroutine, so some runs go without it. A seed holds for one commit only: turn each finding into a story.
//
// make sim runs 300 seeds of TestSim, and a tenth as many of TestPages. make sim-mutants removes rules from the product
// (integration/mutants), and checks that a story or one of the provocations in provocations_test.go notices each.
package sim
