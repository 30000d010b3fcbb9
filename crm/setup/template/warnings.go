package template

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"systole/crm/config/options"
	"systole/crm/setup/template/form"
)

// Warnings lists what may surprise the owner about a site that can be loaded.
func (s Site) Warnings(c Cluster) (warnings []string) {
	warnings = s.addressWarnings(c)
	if chosen := form.Address.Format(s.Tiebreaker); chosen != s.effectiveTiebreaker(c) {
		warnings = append(warnings, fmt.Sprintf("tiebreaker=%s has no effect, because the cluster keeps its options; "+
			"set the property two-node-tiebreaker yourself", cmp.Or(chosen, "none")))
	}
	if slices.ContainsFunc(s.Trials, Trial.mayBlockDatabase) {
		warnings = append(warnings, "the check alive opens connections without a login, and MariaDB and MySQL block a machine "+
			"after 100 of them, also behind a proxy; specify check=mysql or check=tcp")
	}
	return slices.Concat(warnings, s.VoteWarnings(c), s.evaluateTrials(c).warnings, s.Values.Warnings(c))
}

func (s Site) addressWarnings(c Cluster) (warnings []string) {
	for _, node := range s.Nodes.List() {
		if m := c.Machine(node); m.Error == "" && NetOf(m, s.Address).Device == "" {
			warnings = append(warnings, fmt.Sprintf("%s is outside the subnets of %s on %s; check it for a typo, "+
				"because clients reach it only if it is routed there", s.Address, cmp.Or(s.NIC, "auto"), node))
		}
	}
	return warnings
}

// AlertAdvice says how to get mail about failures. It is "" if the cluster has an alert, or the site adds one.
func (s Site) AlertAdvice(c Cluster) string {
	if c.HasAlert || s.Notify != "" {
		return ""
	}
	return "The cluster has no alert, so nobody is notified of a failure. To get mail, run:\n" +
		"    crm configure alert people mail attributes server=localhost select problems to ADDRESS\n"
}

// effectiveTiebreaker returns the tie-breaker that the cluster will have once the site is loaded, or "".
func (s Site) effectiveTiebreaker(c Cluster) string {
	latest, err := s.Template.Latest(c)
	isChanged := s.Template.hasResources(c) && err == nil && latest.Tiebreaker != s.Tiebreaker
	if own, set := c.Options.Lookup("two-node-tiebreaker"); (set || c.HasResources) && !isChanged {
		return own
	}
	return form.Address.Format(s.Tiebreaker)
}

// FailoverSummary describes what happens when a machine fails, and which risks remain.
func (s Site) FailoverSummary(c Cluster) string {
	policy := c.Options.UnfencedTakeover()
	if policy == options.TakeoverUnchosen && s.IsFarm {
		policy = options.TakeoverOnConfirmation // as CrashSettings will choose
	}
	hasMajority := s.Voters(c) > 2
	workload := s.Values.Workload()
	runsOnce := workload == SingleInstanceWorkload
	needsConfirmation := hasMajority && policy == options.TakeoverOnConfirmation
	summary := commonTexts.Render("price.txt", struct {
		*Pair
		Workload                        Workload
		RunsOnce, HasMajority, Confirms bool
		Tiebreaker                      string
	}{s.Pair, workload, runsOnce, hasMajority, needsConfirmation, s.effectiveTiebreaker(c)})
	return strings.TrimSpace(s.Caveat + "\n" + summary)
}
