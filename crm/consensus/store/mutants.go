//go:build mutants

package store

import "fmt"

// Break switches off one safety rule of the gate. "make sim-mutants" uses it to check that the simulation notices the
// missing rule. It exists only in builds with the tag mutants, never in the product.
func Break(cfg *Config, rule string) {
	switch rule {
	case "vote right after a restart":
		cfg.rules.noStartWait = true
	case "heartbeat fast path":
		cfg.rules.fastPath, cfg.rules.sendAll = true, true // without sendAll the gate answers the heartbeats itself
	case "a grant counts from its arrival":
		cfg.rules.countArrival, cfg.rules.sendAll = true, true // late answers come only on streams
	case "lead without a lease":
		cfg.rules.noLease = true
	case "act without a barrier":
		cfg.rules.noBarrier = true
	case "a DC that hands over leaves its mark":
		cfg.rules.keepMark = true
	case "obey TimeoutNow and the transfer flag":
		cfg.rules.obeyTimeoutNow, cfg.rules.transferFlag = true, true
	default:
		panic(fmt.Sprintf("no such rule: %q", rule))
	}
}
