package clustercmd

import (
	"context"
	"slices"
	"time"

	"systole/crm/admin/verify"
	"systole/crm/cli/shell"
	"systole/crm/config/cib"
	"systole/crm/config/options"
	record "systole/crm/consensus/command"
	"systole/crm/control/pair"
	"systole/crm/control/risk"
)

// This file warns how a new node changes failover. Two nodes (a pair) follow their own takeover rules; three use a majority.

// warnOfFailover prints the resources that would not fail over, on a node that has just joined.
func warnOfFailover(ctx context.Context, c *shell.Call) {
	if doc, err := c.Source.ReadLocal(ctx); err == nil {
		c.WarnOfFindings(verify.Failover(doc.Root()))
	}
}

// warnOfThirdNode warns a pair of what would no longer fail over once a third node votes.
func warnOfThirdNode(ctx context.Context, c *shell.Call) {
	doc, err := c.Source.ReadLocal(ctx)
	if err != nil {
		return // the warning is optional, and must not keep "crm cluster token" from working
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

// dataWithThirdVote describes how a third vote would change the failover of a pair's unfenced data, or returns "".
func dataWithThirdVote(doc *cib.CIB, now time.Time) string {
	unfenced, opts := risk.FindUnfenced(doc.Configuration(), now), options.Read(doc.Configuration(), now)
	takeoverChosen := opts.UnfencedTakeover() != options.TakeoverUnchosen
	isPair := pair.MachinesIn(doc.Root(), now) != nil
	switch {
	case !isPair, unfenced.Data == nil, takeoverChosen, opts.Fencing():
		return ""
	case unfenced.Everything: // two-node-takeover=everything
		return "takeover-deadline has no effect, and data fails over only after its stop timeouts; to shorten that, run crm cluster fencing setup witness"
	}
	return "data fails over after a timeout, without proof that its node is off; to keep confirming that yourself, first run crm configure property unfenced-takeover=confirm"
}

// thirdNodeFindings adds a node to a copy of a pair's CIB, and returns the failover warnings that are new.
func thirdNodeFindings(doc *cib.CIB) []verify.Finding {
	if pair.MachinesIn(doc.Root(), time.Now()) == nil {
		return nil
	}
	join, _ := record.AddNode(doc, "the-third-node", true)
	grown, _ := record.Apply(doc, record.Entry{Kind: record.KindCIB, Change: &record.Change{Ops: []record.Op{join}}})
	before := verify.Failover(doc.Root())
	return slices.DeleteFunc(verify.Failover(grown.Root()), func(f verify.Finding) bool { return slices.Contains(before, f) })
}
