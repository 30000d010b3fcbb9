package pairloop

import (
	"encoding/json"
	"fmt"

	"systole/crm/consensus/command"
	"systole/crm/consensus/store"
	"systole/crm/control/controller"
	"systole/resources"
	"systole/resources/executor"
)

// This file lists the resources that were this machine's own when it lost its peer. It may restart those without proof that
// the peer is off (rule P6). The list is saved, so that it outlasts a restart of the daemon.

// owns returns the instances that were started here, with true for promoted ones. record is this node's in the CIB.
func (p *Loop) owns(record command.NodeRecord) map[string]bool {
	own := map[string]bool{}
	for _, a := range p.cfg.Executor.Active() {
		history := record.History(a.ID)
		last := history.Last()
		// A failed probe makes a resource active too, although the peer may have it.
		startedHere := a.Role >= executor.RoleStarted || last.Running() || last.Action() == resources.ActionStart
		// Even a migration that has failed may have reached the peer.
		mayHaveLeft := a.Leaving || history.Migration(resources.ActionMigrateTo).Exists()
		if startedHere && !mayHaveLeft {
			own[a.ID] = a.Role == executor.RolePromoted
		}
	}
	return own
}

const noteOwned = "owned"

// owned is the list on disk. It is written before [Marks.Dirty], and valid while that is set: no DC moves any resource then.
type owned struct {
	Boot uint64          `json:"boot"`
	Own  map[string]bool `json:"own"`
}

func readOwned(s *store.Store, boot uint64) (map[string]bool, error) {
	text, err := s.TextNote(noteOwned)
	if err != nil || len(text) == 0 {
		return nil, err
	}
	var note owned
	if err := json.Unmarshal(text, &note); err != nil {
		return nil, fmt.Errorf("cannot read which resources ran here without the peer: %w", err)
	}
	if note.Boot != boot {
		return nil, nil
	}
	return note.Own, nil
}

// saveOwned saves the list that is in force without the peer, or an empty list if there is none.
func (p *Loop) saveOwned() error {
	note := owned{Boot: controller.Boot(p.cfg.Incarnation)}
	if scope := p.Mode().Scope; scope != nil {
		note.Own = scope.Own
	}
	text, err := json.Marshal(note)
	if err != nil {
		return err
	}
	p.change(func() { p.marks.owned = note.Own })
	return p.cfg.Store.SetTextNote(noteOwned, text)
}

func (p *Loop) owned() map[string]bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.marks.owned
}
