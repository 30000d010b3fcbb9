package node

import (
	"cmp"
	"context"
	"time"

	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/consensus/wake"
	"systole/crm/control/risk"
)

// This file records in the CIB which version (edition) of the agent tables in crm/control/risk this release has, and
// deletes the record of a node that was downgraded. The cluster goes by the oldest edition, so that all nodes agree.

// editionTimeout is how long a restarted node may take to record its edition again. After that it counts as downgraded.
const editionTimeout = 10 * time.Second

// editions is the state of keepEditions.
type editions struct {
	name        string
	incarnation uint64
	stale       map[string]time.Time // by node: since when its record has been left over from an earlier run of its daemon
}

// keepEditions corrects the records whenever the CIB changes, until ctx is done.
func (n *Node) keepEditions(ctx context.Context) {
	e := editions{name: n.name, incarnation: n.incarnation}
	for ctx.Err() == nil {
		s := n.store.Snapshot()
		change := e.correction(s.CIB, time.Now())
		if change != nil {
			entry := n.gateway.entry(command.KindNode)
			entry.Node = change
			_, _ = n.gateway.propose(ctx, entry) // after an error the next round tries again
		}
		if change != nil || len(e.stale) > 0 {
			wake.Sleep(ctx, sampleInterval)
			continue
		}
		select {
		case <-ctx.Done():
		case <-s.Next:
		}
	}
}

// correction returns the next change that the records need; nil if there is none.
func (e *editions) correction(c *cib.CIB, now time.Time) (change *command.Node) {
	own := command.RiskEdition{Number: int(risk.Newest), Incarnation: e.incarnation, Auxiliaries: true}
	before := e.stale
	e.stale = map[string]time.Time{}
	for r := range command.Records(c) {
		recorded := r.RiskEdition()
		switch {
		case !r.Online:
		case r.Name == e.name:
			if r.Incarnation == e.incarnation && recorded != own {
				return command.SetRiskEdition(e.name, own)
			}
		case recorded.Number != 0 && recorded.Incarnation != r.Incarnation:
			e.stale[r.Name] = cmp.Or(before[r.Name], now)
			if now.Sub(e.stale[r.Name]) >= editionTimeout {
				change = command.SetRiskEdition(r.Name, command.RiskEdition{})
			}
		}
	}
	return change
}
