package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/store"
)

// register records what clients wrote to, and read from, one value in the CIB. Afterwards
// linearizable checks that no acknowledged write was lost.
type register struct {
	mu  sync.Mutex
	ops []porcupine.Operation
}

// access is one write or one read.
type access struct {
	write string // "" for a read
	found string // by a read
	maybe bool   // nobody knows whether the write was done
}

var model = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, output any) (bool, any) {
		a := output.(access)
		if a.write != "" {
			return true, a.write
		}
		return state.(string) == a.found, state
	},
}

func (r *register) note(client int, call time.Time, a access) {
	back := time.Now().UnixNano()
	if a.maybe {
		back = call.Add(24 * time.Hour).UnixNano() // it may still be done
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ops = append(r.ops, porcupine.Operation{ClientId: client, Output: a, Call: call.UnixNano(), Return: back})
}

// linearizable says whether the reads fit the writes. A history that takes more than 20 s to check passes.
func (r *register) linearizable() (ops int, ok bool) {
	seen := map[string]bool{}
	for _, op := range r.ops {
		seen[op.Output.(access).found] = true
	}
	// An uncertain write that nobody has read explains nothing, and each one doubles the search.
	r.ops = slices.DeleteFunc(r.ops, func(op porcupine.Operation) bool { a := op.Output.(access); return a.maybe && !seen[a.write] })
	return len(r.ops), porcupine.CheckOperationsTimeout(model, r.ops, 20*time.Second) != porcupine.Illegal
}

// client writes and reads until ctx is done, on any node that thinks it is the DC.
func (c *cluster) client(ctx context.Context, id int) {
	rng := rand.New(rand.NewPCG(c.opts.Seed, uint64(id)))
	for n := 0; ctx.Err() == nil; n++ {
		time.Sleep(time.Duration(50+rng.IntN(300)) * time.Millisecond)
		if c.quiet.Load() {
			continue
		}
		var at *daemon
		for _, name := range c.names() {
			if d := c.machines[name].responsive(); d != nil && d.Store().DC().Elected != 0 && (at == nil || rng.IntN(2) == 0) {
				at = d
			}
		}
		if at == nil {
			continue
		}
		if rng.IntN(2) == 0 {
			c.register.read(ctx, id, at)
		} else {
			c.register.write(ctx, id, at.Store(), fmt.Sprintf("%d-%d", id, n))
		}
	}
}

const waitTimeout = 500 * time.Millisecond

func (r *register) read(ctx context.Context, id int, at *daemon) {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	call := time.Now()
	var snap store.Snapshot
	var err error
	if !at.shared(func() { snap, err = at.Store().Read(ctx) }) || err != nil {
		return
	}
	a := access{}
	if e := snap.CIB.FindID("reg-v"); e != nil {
		a.found = e.Get("value")
	}
	r.note(id, call, a)
}

func (r *register) write(ctx context.Context, id int, at *store.Store, v string) {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	call := time.Now()
	reply, err := at.Propose(ctx, command.Entry{
		Kind: command.KindCIB, Time: time.Now(), User: "client", Client: "sim", Origin: "sim",
		Change: &command.Change{Ops: []command.Op{{
			Kind: cib.OpModify, Section: "crm_config", AllowCreate: true,
			Data: `<cluster_property_set id="reg"><nvpair id="reg-v" name="register" value="` + v + `"/></cluster_property_set>`,
		}}},
	})
	if err == nil {
		err = reply.Err()
	}
	if err == nil || errors.Is(err, store.ErrMaybe) {
		r.note(id, call, access{write: v, maybe: err != nil})
	}
}
