package leaseholder

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/consensus/lease"
	"systole/resources"
	"systole/resources/executor"
)

// service is an agent whose stop takes a second.
type service struct{ runs atomic.Bool }

func (s *service) MetaData(context.Context) ([]byte, error) { return nil, nil }

func (s *service) Execute(_ context.Context, op resources.Op) resources.Result {
	switch op.Action {
	case resources.ActionStart:
		s.runs.Store(true)
	case resources.ActionStop:
		time.Sleep(time.Second)
		s.runs.Store(false)
	}
	return resources.Result{}
}

// A node has lost its lease under a policy that lets everything run. It learns of a stricter one, and gets no lease. It must
// stop its services before a beat promises that.
func TestStricterPolicyAfterTheEnd(t *testing.T) {
	for _, lenient := range []lease.Policy{lease.PolicyIgnore, lease.PolicyFreeze} {
		synctest.Test(t, func(t *testing.T) {
			born, db := time.Now(), &service{}
			cfg := Config{Node: "a", Timing: halfSecond(), Log: slog.New(slog.DiscardHandler), Clock: func() time.Duration { return time.Hour + time.Since(born) }}
			r := New(cfg, 1, lenient, Saved{})
			r.Granted(lease.Grant{DC: "b", Term: 1, Node: "a", Incarnation: 1, Seq: r.Beat(0).Seq, Length: cfg.Timing.NodeLease})
			exec := executor.New(executor.Config{
				Node: "a", Incarnation: "1", Lease: r,
				Lookup: func(resources.AgentID) (resources.Agent, error) { return db, nil },
				Sink:   func(context.Context, []executor.Report) error { return nil },
			})
			go exec.Run(t.Context())
			go NewEnforcer(r, exec).Run(t.Context())
			if err := exec.Execute(t.Context(), executor.Order{Op: resources.Op{Resource: "db", Action: resources.ActionStart}}); err != nil {
				t.Fatal(err)
			}
			for _, step := range []struct {
				when         string
				promise      lease.Policy
				wait         time.Duration
				runs, silent bool
			}{
				{"long after the end", lenient, time.Minute, true, false},
				{"while a lease may still come", lease.PolicyStop, leastHoldBack, true, false},
				{"during the stop", lease.PolicyStop, 500 * time.Millisecond, true, true},
				{"after the stop", lease.PolicyStop, time.Second, false, false},
			} {
				r.Promise(lease.Record{Policy: step.promise}, 1)
				time.Sleep(step.wait)
				if runs, silent := db.runs.Load(), r.MustSettle(); runs != step.runs || silent != step.silent {
					t.Errorf("%v, %s: the service runs: %t; the node sends no beats: %t", lenient, step.when, runs, silent)
				}
			}
		})
	}
}
