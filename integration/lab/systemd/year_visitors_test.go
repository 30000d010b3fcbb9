package systemd

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"systole/integration/waittest"
)

// This file has the clients of the benchmark. Unlike netlab's, they speak any protocol and add up all outages.

const (
	visitEvery   = 20 * time.Millisecond
	visitTimeout = 900 * time.Millisecond // ends before TCP repeats a lost SYN, which would hide an outage
	steadyFor    = 2 * time.Second
)

// visit is a request that has ended. It stands for the time since the request before it.
type visit struct {
	sent   time.Time
	span   time.Duration
	failed bool
}

// visitors send requests without waiting for each other. Safe for concurrent use.
type visitors struct {
	mu     sync.Mutex
	visits []visit // in the order of their ends
}

func (v *visitors) run(ctx context.Context, every time.Duration, request func(context.Context) error) {
	var pending sync.WaitGroup
	defer pending.Wait()
	previous := time.Now()
	for ctx.Err() == nil {
		time.Sleep(every)
		next := visit{sent: time.Now(), span: time.Since(previous)}
		previous = next.sent
		pending.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, visitTimeout)
			defer cancel()
			next.failed = request(ctx) != nil
			v.mu.Lock()
			defer v.mu.Unlock()
			v.visits = append(v.visits, next)
		})
	}
}

// outage adds up the time in which the requests that were sent after since have failed.
func (v *visitors) outage(since time.Time) (total time.Duration) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, visit := range v.visits {
		if visit.failed && visit.sent.After(since) {
			total += visit.span
		}
	}
	return total
}

// steady says whether the latest requests, all sent after since, have succeeded for steadyFor.
func (v *visitors) steady(since time.Time) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	var served time.Duration
	for _, visit := range slices.Backward(v.visits) {
		if visit.failed || visit.sent.Before(since) {
			break
		}
		served += visit.span
	}
	return served >= steadyFor
}

func (v *visitors) awaitSteady(limit time.Duration) bool {
	began := time.Now()
	return waittest.Within(limit, 100*time.Millisecond, func() bool { return v.steady(began) })
}

func TestVisitorsAddUpOutages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var v visitors
		var running sync.WaitGroup
		t.Cleanup(running.Wait)
		began := time.Now()
		request := func(ctx context.Context) error {
			switch time.Since(began) / time.Second {
			case 1:
				return context.Canceled
			case 3, 4:
				<-ctx.Done()
			}
			return ctx.Err()
		}
		running.Go(func() { v.run(t.Context(), visitEvery, request) })
		if v.awaitSteady(6 * time.Second) {
			t.Error("steady between two outages")
		}
		if !v.awaitSteady(time.Minute) {
			t.Error("not steady after the outages")
		}
		got := v.outage(began)
		if got != 3*time.Second {
			t.Errorf("1 s of refusals and 2 s of silence add up to %v", got)
		}
	})
}
