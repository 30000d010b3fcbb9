package operation

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/wake"
	"systole/crm/control/drill"
	"systole/crm/service/rpc"
)

// This file is the daemon's side: it grants turns, and deletes the record of an operation that has died.

// AdminPath is where [Registry.AdminHandler] is mounted.
const AdminPath = api.PathCluster + "operation"

const (
	renewInterval = 2 * time.Second
	// maxMissed is how many intervals a claim lasts without a renewal.
	maxMissed = 10
	// writeTimeout is longer than the election of a DC.
	writeTimeout = 15 * time.Second
	maxClaim     = 4 << 10
)

// Claim takes, renews or ends a turn. It can be repeated.
type Claim struct {
	Record      Record
	Joins, Ends bool `json:",omitempty"`
}

// Grant answers a Claim.
type Grant struct {
	// Busy is the operation whose turn it is; nil if the claim has been granted.
	Busy *Record `json:",omitempty"`
}

// Registry keeps the record of its node. All exported fields are required. Call [Registry.Run] once.
type Registry struct {
	Node string
	CIB  func() *cib.CIB
	// Changed returns a channel that is closed by the next change of the CIB.
	Changed func() <-chan struct{}
	// CatchUp waits until CIB has every committed change.
	CatchUp func(context.Context)
	Propose func(context.Context, command.Entry) (command.Reply, error)

	mu sync.Mutex // guards missed, and is held while the record is written
	// missed counts the intervals since the last claim, or since this daemon began.
	missed int
}

// AdminHandler answers the claims of commands.
func (r *Registry) AdminHandler() http.Handler { return rpc.Endpoint(maxClaim, r.Claim) }

// Claim answers a claim.
func (r *Registry) Claim(ctx context.Context, c Claim) (Grant, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), writeTimeout) // a write must not be left half known
	defer cancel()
	own, hasRecord := r.ownRecord()
	isOwn := hasRecord && own.ID == c.Record.ID
	switch {
	case c.Ends && isOwn:
		return Grant{}, r.write(ctx, nil)
	case c.Ends:
		return Grant{}, nil
	case isOwn:
		if r.missed = 0; own.Step == c.Record.Step {
			return Grant{}, nil
		}
		return Grant{}, r.write(ctx, &c.Record)
	case c.Joins && hasRecord: // it never waits, and has no place for a record
		return Grant{}, nil
	}
	r.CatchUp(ctx)
	if busy := r.conflicting(c); busy != nil {
		return Grant{Busy: busy}, nil
	}
	r.missed = 0
	if err := r.write(ctx, &c.Record); err != nil {
		return Grant{}, err // if the record was written all the same, it expires
	}
	if busy := r.conflicting(c); busy != nil { // another node has written its record at the same time
		return Grant{Busy: busy}, r.write(ctx, nil)
	}
	return Grant{}, nil
}

func (r *Registry) ownRecord() (Record, bool) { return recordOf(command.RecordOf(r.CIB(), r.Node)) }

// HasRecord reports whether an operation runs on this node.
func (r *Registry) HasRecord() bool {
	_, has := r.ownRecord()
	return has
}

// conflicting returns the operation for which a claim must wait, or nil.
func (r *Registry) conflicting(c Claim) *Record {
	root := r.CIB().Root()
	all := Running(root)
	i := slices.IndexFunc(all, func(other Record) bool { return other.ID != c.Record.ID })
	switch {
	case c.Joins:
		return nil
	case i >= 0:
		return &all[i]
	case all == nil && drill.Constrains(root) && c.Record.Step == "": // they are about to be removed
		return &Record{Title: "the cleanup after an interrupted operation", Node: r.Node}
	}
	return nil
}

// write sets this node's record, or deletes it if record is nil. Afterwards, CIB has that change and all before it.
func (r *Registry) write(ctx context.Context, record *Record) error {
	change := command.AttrChange{Name: attribute, Delete: record == nil}
	if record != nil {
		text, _ := json.Marshal(record) // it has only strings and a time
		change.Value = string(text)
	}
	e := command.OwnEntry(command.KindAttrs, r.Node, time.Now())
	e.Attrs = &command.Attrs{Node: r.Node, Changes: []command.AttrChange{change}}
	reply, err := r.Propose(ctx, e)
	if err = errors.Join(err, reply.Err()); err == nil {
		r.CatchUp(ctx)
		err = ctx.Err()
	}
	if err != nil {
		return &api.Error{Code: api.CodeTemporary, Message: "the operation cannot be recorded: " + err.Error()}
	}
	return nil
}

// Run deletes this node's record once nobody renews it, until ctx is done.
func (r *Registry) Run(ctx context.Context) {
	for wake.Sleep(ctx, renewInterval) {
		changed := r.Changed()
		if hasRecord := r.expire(ctx); !hasRecord {
			wake.On(ctx, changed)
		}
	}
}

// expire counts one interval.
func (r *Registry) expire(ctx context.Context) (hasRecord bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.HasRecord() {
		return false
	}
	if r.missed++; r.missed > maxMissed {
		ctx, cancel := context.WithTimeout(ctx, writeTimeout)
		defer cancel()
		_ = r.write(ctx, nil) // if this fails, the next interval tries again
	}
	return true
}
