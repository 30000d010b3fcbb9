package clustercmd

import (
	"context"
	"slices"
	"time"

	"systole/crm/cib"
	"systole/crm/cli/shell"
	"systole/crm/cli/verify"
	record "systole/crm/command"
	"systole/crm/control/pair"
	"systole/crm/control/risk"
	"systole/crm/options"
)

// This file warns of what a new node changes about failover.

// warnOfFailover tells a node that has just joined what would not fail over.
func warnOfFailover(ctx context.Context, c *shell.Call) {
	if doc, err := c.Source.ReadLocal(ctx); err == nil {
		c.WarnOfFindings(verify.Failover(doc.Root()))
	}
}

// warnOfThirdNode tells a pair what would no longer fail over under the rules of a majority.
func warnOfThirdNode(ctx context.Context, c *shell.Call) {
	doc, err := c.Source.ReadLocal(ctx)
	if err != nil {
		return // the token is valid all the same
	}
	when := "once a third node has joined"
	if len(pair.Auxiliaries(doc.Root(), c.Now())) > 0 {
		when = "for as long as the new node has a vote"
	}
	for _, f := range thirdNodeFindings(doc) {
		c.Warn("%s, %s", when, f.Msg)
	}
	if change := dataWithThirdVote(doc, c.Now()); change != "" {
		c.Warn("%s, %s", when, change)
	}
}

// dataWithThirdVote says how a majority would change the failover of a pair's unfenced data; "" if it would not.
func dataWithThirdVote(doc *cib.CIB, now time.Time) string {
	unfenced, set := risk.Look(doc.Configuration(), now), options.Read(doc.Configuration(), now)
	chosen := set.UnfencedTakeover() != options.TakeoverUnchosen
	switch {
	case pair.MachinesIn(doc.Root(), now) == nil, unfenced.Data == nil, chosen, set.Fencing():
		return ""
	case unfenced.Everything:
		return "takeover-deadline has no effect, and data fails over only after its stop timeouts; to shorten that, run crm cluster fencing setup witness"
	}
	return "data fails over after a timeout, without proof that its node is off; to keep confirming that yourself, first run crm configure property unfenced-takeover=confirm"
}

func thirdNodeFindings(doc *cib.CIB) []verify.Finding {
	if pair.MachinesIn(doc.Root(), time.Now()) == nil {
		return nil
	}
	join, _ := record.AddNode(doc, "the-third-node", true)
	grown, _ := record.Apply(doc, record.Entry{Kind: record.KindCIB, Change: &record.Change{Ops: []record.Op{join}}})
	before := verify.Failover(doc.Root())
	return slices.DeleteFunc(verify.Failover(grown.Root()), func(f verify.Finding) bool { return slices.Contains(before, f) })
}
