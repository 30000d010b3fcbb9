package drillrunner

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/control/drill"
	"systole/crm/planning/status"
	"systole/crm/readiness"
)

// This file has the steps of a drill that move services to their standby ("away") or back ("home"), and check them there.

const (
	// precision is the least time between two looks at a move, and so that of the measured interruptions.
	precision = 20 * time.Millisecond
	// askIdleEvery is how often the DC is asked whether it is still working on a service that is down.
	askIdleEvery = time.Second
	// stuckAfter is how long a moved service may stay down in an idle cluster. An agent may need time to raise its promotion score.
	stuckAfter = 15 * time.Second
	// minUptime is how long a service must stay up, to catch one that dies right after its start.
	minUptime = 3 * time.Second
	// warmUpTimeout leaves time for a second monitor, because the first may fail while a service's caches are cold.
	warmUpTimeout = 45 * time.Second
	// returnTimeout is enough for a server to boot, or for a DRBD mirror to resynchronize after that boot.
	returnTimeout = 15 * time.Minute
)

func (r *run) runStep(ctx context.Context, s drill.Step) (detail string, err error) {
	switch s.Action {
	case drill.MoveAway:
		r.recordBaseline(ctx, s.Away)
		return r.move(ctx, s.Away)
	case drill.CheckAway:
		detail, err = r.checkServed(ctx, s.Away)
		for _, v := range s.Away { // check the data last, because a server may create its directories only when a client uses it
			if err == nil {
				err = r.SameData(ctx, v.Node, v.Members)
			}
		}
	case drill.Empty:
		err = r.evacuate(ctx, s.Round)
	case drill.Fence:
		return r.timedFence(ctx, s.Round)
	case drill.Rejoin:
		err = r.rejoin(ctx, s.Round)
	case drill.AwaitReady:
		err = r.awaitReady(ctx, s.Home)
	case drill.MoveHome:
		if r.rollbackNode == "" { // the move back after a failure is urgent, and is not checked afterwards
			r.recordBaseline(ctx, s.Home)
		}
		return r.move(ctx, s.Home)
	case drill.CheckHome:
		detail, err = r.checkServed(ctx, s.Home)
		if err == nil {
			err = r.awaitReady(ctx, s.Away) // the standby must be ready again, as it was before the drill
		}
	}
	return detail, err
}

// pin replaces the drill's location constraints with ones that hold these services on their nodes. It fails if a simulation
// shows that the services would not run there.
func (r *run) pin(ctx context.Context, services drill.Services) error {
	return r.write(ctx, func(root *cib.Element) (*cib.Element, error) {
		pinned := drill.Moved(status.Unpack(root, time.Now()), services)
		return pinned, drill.Try(pinned, time.Now(), services)
	})
}

// move moves services and waits until they run. It returns how long each was down, from the commit until its last start.
func (r *run) move(ctx context.Context, services drill.Services) (string, error) {
	if err := r.pin(ctx, services); err != nil {
		return "", err
	}
	began := time.Now()
	lastBusy, lastAsked := began, began
	down := map[string]time.Duration{}
	missing := services
	err := r.follow(ctx, retryInterval, func(s *status.Status) (bool, error) {
		for _, v := range missing {
			down[v.ID] = time.Since(began)
		}
		missing = services.Missing(s)
		if len(missing) > 0 && time.Since(lastAsked) < askIdleEvery {
			return false, nil
		}
		lastAsked = time.Now()
		if !r.idle(ctx) {
			lastBusy = time.Now()
			return false, nil
		}
		if len(missing) > 0 && time.Since(lastBusy) > stuckAfter {
			return false, r.requireUp(ctx, services)
		}
		return len(missing) == 0, nil
	})
	if err != nil {
		return "", err
	}
	var parts []string
	for _, v := range services {
		r.longest = max(r.longest, down[v.ID])
		parts = append(parts, fmt.Sprintf("%s %.1f s", v.ID, down[v.ID].Seconds()))
	}
	return "interruption: " + strings.Join(parts, ", "), nil
}

// requireUp returns an error if a service is not on its node. It catches up first, because the last poll may be old.
func (r *run) requireUp(ctx context.Context, services drill.Services) error {
	r.CatchUp(ctx)
	missing := services.Missing(r.status())
	if len(missing) > 0 {
		return fmt.Errorf("the cluster did not bring up %s", missing.Phrase("on"))
	}
	return nil
}

func (r *run) idle(ctx context.Context) bool {
	settled, err := r.Backend.Settle(ctx, 3*precision)
	return err == nil && settled.Settled
}

// checkMonitors verifies that moved services keep running, and that their monitors report no fault. A promoted service
// may be degraded until its replica is back.
func (r *run) checkMonitors(ctx context.Context, services drill.Services) error {
	degrades := func(p problem.Problem) bool {
		affected := func(v drill.Service) bool { return !v.Promoted && slices.Contains(v.Members, p.Subject) }
		return p.Kind.Traits().Drill.Has(problem.FailsDrill) && slices.ContainsFunc(services, affected)
	}
	began := time.Now()
	return r.watch(ctx, time.Second, func(s *status.Status) (bool, error) {
		missing := services.Missing(s)
		if len(missing) > 0 {
			return false, fmt.Errorf("%s did not keep running", missing.Phrase("on"))
		}
		fault := r.firstProblem(ctx, degrades)
		if time.Since(began) > warmUpTimeout {
			return true, fault
		}
		return fault == nil && time.Since(began) >= minUptime, nil
	})
}

func (r *run) firstProblem(ctx context.Context, counts func(problem.Problem) bool) error {
	all, err := r.Backend.Problems(ctx)
	i := slices.IndexFunc(all, counts)
	if i < 0 {
		return err
	}
	return errors.New(all[i].Brief())
}

// awaitReady waits until the replicas have caught up, and the services could be moved to their nodes.
func (r *run) awaitReady(ctx context.Context, services drill.Services) error {
	for {
		err := r.retry(ctx, returnTimeout, func() error { return r.blocker(ctx, services) })
		if err == nil || ctx.Err() != nil || !r.comparesDisks(ctx) {
			return err
		}
	}
}

// comparesDisks reports whether a mirror is being compared after a fencing, which takes hours for a large disk.
func (r *run) comparesDisks(ctx context.Context) bool {
	isStuck := func(p problem.Problem) bool { return p.Handling == problem.NeedsPerson && r.scope.Concerns(p) }
	mirrors := readiness.Read(r.CIB().Root(), time.Now()).Mirrors()
	return slices.ContainsFunc(mirrors, readiness.Mirror.AwaitsComparison) && r.firstProblem(ctx, isStuck) == nil
}

// blocker returns why the services cannot be moved to their nodes yet; nil if they can.
func (r *run) blocker(ctx context.Context, services drill.Services) error {
	if !r.idle(ctx) {
		return errors.New("the cluster is still busy")
	}
	r.CatchUp(ctx)
	blocks := func(p problem.Problem) bool {
		delays := p.Kind.Traits().Drill.Has(problem.DelaysReturn) || p.Severity == problem.Critical || p.ComingUp()
		return delays && r.scope.Concerns(p)
	}
	if err := r.firstProblem(ctx, blocks); err != nil {
		return err
	}
	return drill.Try(drill.Pinned(r.CIB().Root(), services), time.Now(), services)
}
