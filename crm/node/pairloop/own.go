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

// This file lists the resources that were running on this machine when it lost its peer. The peer cannot have those, so
// this machine may restart them without proof that the peer is off (rule P6).
//
// The list maps each instance to whether it was promoted. It is saved, so that it outlasts a restart of the daemon.

// ownInstances makes the list from what is active now. record is this node's in the replicated status.
func (p *Loop) ownInstances(record command.NodeRecord) map[string]bool {
	own := map[string]bool{}
	for _, active := range p.cfg.Executor.Active() {
		history := record.History(active.ID)
		last := history.Last()
		// Being active is not enough: a failed probe makes a resource active too, although the peer may have it.
		startedHere := active.Role >= executor.RoleStarted || last.Running() || last.Action() == resources.ActionStart
		// Even a migration that has failed may have reached the peer.
		mayHaveLeft := active.Leaving || history.Migration(resources.ActionMigrateTo).Exists()
		if startedHere && !mayHaveLeft {
			own[active.ID] = active.Role == executor.RolePromoted
		}
	}
	return own
}

// noteOwned is the name under which the store keeps an ownNote.
const noteOwned = "owned"

// ownNote is the list on disk. It is written before [Marks.Dirty] is set, and is valid while that mark lasts, because
// the cluster moves no resource then.
type ownNote struct {
	Boot uint64          `json:"boot"` // a reboot voids the list
	Own  map[string]bool `json:"own"`
}

// readOwnInstances returns the list that was saved in this boot, or nil.
func readOwnInstances(s *store.Store, boot uint64) (map[string]bool, error) {
	text, err := s.TextNote(noteOwned)
	if err != nil || len(text) == 0 {
		return nil, err
	}
	var note ownNote
	if err := json.Unmarshal(text, &note); err != nil {
		return nil, fmt.Errorf("cannot read which resources ran here without the peer: %w", err)
	}
	if note.Boot != boot {
		return nil, nil
	}
	return note.Own, nil
}

// saveOwnInstances saves the list that is in force without the peer, or an empty list if there is none.
func (p *Loop) saveOwnInstances() error {
	note := ownNote{Boot: controller.Boot(p.cfg.Incarnation)}
	if scope := p.Mode().Scope; scope != nil {
		note.Own = scope.Own
	}
	text, err := json.Marshal(note)
	if err != nil {
		return err
	}
	p.change(func() { p.marks.ownInstances = note.Own })
	return p.cfg.Store.SetTextNote(noteOwned, text)
}

func (p *Loop) savedOwnInstances() map[string]bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.marks.ownInstances
}
