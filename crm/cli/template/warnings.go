package template

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"systole/crm/cli/template/form"
	"systole/crm/options"
)

// This file has the advice about machines on which a site can run, but perhaps not as its owner expects.

// Warnings are what a person should know before the site is loaded.
func (s Site) Warnings(c Cluster) (warnings []string) {
	warn := func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) }
	for _, node := range s.Nodes.List() {
		if NetOf(c.Machine(node), s.Address).Device == "" {
			warn("%s is outside the subnets of %s on %s; check it for a typo, because clients reach it only if it is "+
				"routed there", s.Address, cmp.Or(s.NIC, "auto"), node)
		}
	}
	if chosen := form.Address.Format(s.Tiebreaker); chosen != s.tiebreakerIn(c) {
		warn("tiebreaker=%s has no effect, because the cluster keeps its options; set the property "+
			"two-node-tiebreaker yourself", cmp.Or(chosen, "none"))
	}
	return slices.Concat(warnings, s.VoteWarnings(c), s.judgeTrials(c).warnings, s.Values.Warnings(c))
}

// AlertAdvice is "" unless the cluster will have no alert when the site is loaded.
func (s Site) AlertAdvice(c Cluster) string {
	if c.Alerts || s.Notify != "" {
		return ""
	}
	return "The cluster has no alert, so nobody is notified of a failure. To get mail, run:\n" +
		"    crm configure alert people mail attributes server=localhost select problems to ADDRESS\n"
}

// tiebreakerIn is the one that the cluster will have when the site is loaded, or "".
func (s Site) tiebreakerIn(c Cluster) string {
	if own, set := c.Options.Lookup("two-node-tiebreaker"); set || c.Runs {
		return own
	}
	return form.Address.Format(s.Tiebreaker)
}

// Price says what happens when a machine fails, and what that may cost.
func (s Site) Price(c Cluster) string {
	policy := c.Options.UnfencedTakeover()
	if policy == options.TakeoverUnchosen && s.Grows {
		policy = options.TakeoverOnConfirmation // as CrashSettings will choose
	}
	hasMajority := s.Voters(c) > 2
	stake := s.Values.Stake()
	price := common.Render("price.txt", struct {
		*Pair
		Stake
		RunsOnce, HasMajority, Confirms bool
		Tiebreaker                      string
	}{s.Pair, stake, stake == UnitStake, hasMajority, hasMajority && policy == options.TakeoverOnConfirmation,
		s.tiebreakerIn(c)})
	return strings.TrimSpace(s.Caveat + "\n" + price)
}
