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
// The list maps each instance to whether it was promoted: {"vip": false, "drbd:0": true} means that both were running.
// It is saved, so that it outlasts a restart of the daemon.

// ownInstances makes the list from what the executor has as active, which means "may be running". record is this node's
// in the replicated status, and has the history of its operations.
func (p *Loop) ownInstances(record command.NodeRecord) map[string]bool {
	own := map[string]bool{}
	for _, active := range p.cfg.Executor.Active() {
		history := record.History(active.ID)
		last := history.Last()
		// Being active is not enough: a failed probe makes a resource active too, although the peer may have it. It
		// must be known to run, or its last operation must have found it running or tried to start it.
		startedHere := active.Role >= executor.RoleStarted || last.Running() || last.Action() == resources.ActionStart
		// A resource that has begun a live migration may be on the peer, even if the migration has failed.
		mayHaveLeft := active.Leaving || history.Migration(resources.ActionMigrateTo).Exists()
		if startedHere && !mayHaveLeft {
			own[active.ID] = active.Role == executor.RolePromoted
		}
	}
	return own
}

// noteOwned is the name under which the store keeps an ownNote.
const noteOwned = "owned"

// ownNote is the list on disk. It is written just before the machine is marked as dirty, which means that it has
// started or stopped resources without the cluster's knowledge. The cluster moves no resource while that mark lasts, so
// the list stays valid for as long.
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
	if scope := p.Mode().Scope; scope != nil { // there is a scope only while the machine works without its peer
		note.Own = scope.Own
	}
	text, err := json.Marshal(note)
	if err != nil {
		return err
	}
	p.setAndWake(func() { p.marks.ownInstances = note.Own })
	return p.cfg.Store.SetTextNote(noteOwned, text)
}

func (p *Loop) savedOwnInstances() map[string]bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.marks.ownInstances
}
