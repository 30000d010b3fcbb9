package operation

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	mathrand "math/rand/v2"
	"net/http"
	"slices"
	"time"

	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/consensus/wake"
)

// This file is the holder's side: it waits for its turn, and keeps it.

// Variable is the environment variable with the ID of the operation that has started a program. A crm that finds it
// needs no turn, because its parent has one.
const Variable = "SYSTOLE_OPERATION"

const (
	// waitTimeout is how long to wait for another operation, which may be formatting a large disk.
	waitTimeout = 15 * time.Minute
	retryPause  = 250 * time.Millisecond
)

// Request asks for a turn.
type Request struct {
	Title string
	// Joins is the ID of the operation on another node that this work is part of, or "".
	Joins string
	// Claim reaches this node's [Registry]; see [Through].
	Claim func(context.Context, Claim) (Grant, error)
	// Waiting is called once if another operation runs.
	Waiting func(other Record)
}

// Through returns the function that sends a claim to the daemon.
func Through(c *api.Client) func(context.Context, Claim) (Grant, error) {
	return func(ctx context.Context, claim Claim) (g Grant, err error) {
		err = c.Do(api.OutlastingReloads(ctx), http.MethodPost, AdminPath, claim, &g)
		// An older daemon, which answers between the upgrade of the package and its reload, has no registry.
		// A user who may change nothing gets no turn, and the commit says so.
		if err != nil && slices.Contains([]int{api.CodeSoftware, api.CodeNoSuch, api.CodePrivilege}, api.ExitCode(err)) {
			return g, nil
		}
		return g, err
	}
}

// turn is the right of one operation to run.
type turn struct {
	request Request
	lose    context.CancelCauseFunc

	// busy has a value while a claim is made, and guards the following. A mutex would stop the virtual clock of a simulation.
	busy   chan struct{}
	claim  Claim
	isHeld bool
}

type turnKey struct{}

// turnOf returns the turn of the operation that ctx belongs to, or nil.
func turnOf(ctx context.Context) *turn {
	t, _ := ctx.Value(turnKey{}).(*turn)
	return t
}

// ID returns the ID of the operation that ctx belongs to, or "".
func ID(ctx context.Context) string {
	if t := turnOf(ctx); t != nil {
		return t.claim.Record.ID
	}
	return ""
}

// ErrLost is the cause that ends an operation's context if it was suspended for so long that another one has begun.
var ErrLost = errors.New("the operation was suspended, and another one has begun meanwhile; run the command again")

// Begin waits until no other operation runs. It returns the context of the operation, and the function that ends it.
// Within an operation, it returns at once.
func Begin(ctx context.Context, r Request) (_ context.Context, end func(), _ error) {
	if turnOf(ctx) != nil {
		return ctx, func() {}, nil
	}
	record := Record{ID: cmp.Or(r.Joins, rand.Text()), Title: r.Title, Began: time.Now().UTC().Truncate(time.Second)}
	t := &turn{request: r, busy: make(chan struct{}, 1), claim: Claim{Record: record, Joins: r.Joins != ""}}
	if err := t.take(ctx); err != nil {
		return ctx, nil, err
	}
	ctx, t.lose = context.WithCancelCause(context.WithValue(ctx, turnKey{}, t))
	renewing, stop := context.WithCancel(context.WithoutCancel(ctx)) // an interrupted operation still has to clean up
	go func() {
		for wake.Sleep(renewing, renewInterval) {
			t.renew(renewing, nil)
		}
	}()
	return ctx, func() {
		stop()
		t.release(ctx)
		t.lose(nil)
	}, nil
}

func (t *turn) lock() (unlock func()) {
	t.busy <- struct{}{}
	return func() { <-t.busy }
}

func (t *turn) take(ctx context.Context) error {
	defer t.lock()()
	for began, hasWaited := time.Now(), false; ; hasWaited = true {
		grant, err := t.request.Claim(ctx, t.claim)
		switch {
		case err != nil:
			t.send(ctx, Claim{Record: t.claim.Record, Ends: true}) // it may have been granted
			return err
		case grant.Busy == nil:
			t.isHeld = true
			return nil
		case time.Since(began) > waitTimeout:
			return exit.Errorf(exit.Timeout, "nothing was changed: %s is still running; try again when it has finished", grant.Busy)
		case !hasWaited:
			t.request.Waiting(*grant.Busy)
		}
		if !wake.Sleep(ctx, retryPause+mathrand.N(2*retryPause)) {
			return context.Cause(ctx)
		}
	}
}

// send sends a claim. It ignores errors: a renewal is repeated, and a turn that is not ended expires.
func (t *turn) send(ctx context.Context, claim Claim) Grant {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), renewInterval)
	defer cancel()
	grant, _ := t.request.Claim(ctx, claim)
	return grant
}

// renew keeps the turn. step is the name of the step that begins now, or nil.
func (t *turn) renew(ctx context.Context, step *string) {
	defer t.lock()()
	if step != nil {
		t.claim.Record.Step = *step
	}
	if t.isHeld && t.send(ctx, t.claim).Busy != nil {
		t.isHeld = false
		t.lose(ErrLost)
	}
}

func (t *turn) release(ctx context.Context) {
	defer t.lock()()
	if t.isHeld {
		t.send(ctx, Claim{Record: t.claim.Record, Ends: true})
	}
	t.isHeld = false
}

// WhileAsking lets other operations run while ask waits for a person, unless the steps have begun.
func WhileAsking(ctx context.Context, ask func() error) error {
	t := turnOf(ctx)
	if t == nil || t.claim.Record.Step != "" {
		return ask()
	}
	t.release(ctx)
	if err := ask(); err != nil {
		return err
	}
	return t.take(ctx)
}
