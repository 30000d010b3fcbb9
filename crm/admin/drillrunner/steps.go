package drillrunner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/admin/goal"
	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/consensus/wake"
	"systole/crm/control/drill"
	"systole/crm/planning/status"
	"systole/crm/readiness"
	"systole/crm/service/drillserver"
	"systole/crm/service/standby"
)

// This file has what each step of a drill does. Package goal moves the services, judges each move, and brings them home.

const (
	// warmUpTimeout leaves time for a second monitor, because the first may fail while a service's caches are cold.
	warmUpTimeout = 45 * time.Second
	// returnTimeout is enough for a server to boot, or for a DRBD mirror to resynchronize after that boot.
	returnTimeout = 15 * time.Minute
	retryPause    = time.Second
)

func (r *run) runStep(ctx context.Context, s drill.Step) (detail string, err error) {
	switch s.Action {
	case drill.MoveAway:
		return r.moveTo(ctx, s, s.Away)
	case drill.MoveHome:
		return r.moveTo(ctx, s, s.Home)
	}
	err = r.watched(ctx, func(now *status.Status) error { return r.newFailure(now, s) }, func(ctx context.Context) (err error) {
		switch s.Action {
		case drill.CheckAway:
			detail, err = r.check(ctx, s.Away)
		case drill.Empty:
			err = r.evacuate(ctx, s.Round)
		case drill.Fence:
			detail, err = r.reset(ctx, s.Node)
		case drill.Rejoin:
			err = r.rejoin(ctx, s.Round)
		case drill.AwaitReady:
			err = r.awaitReady(ctx, s.Home)
		case drill.CheckHome:
			if detail, err = r.check(ctx, s.Home); err == nil {
				err = r.awaitReady(ctx, s.Away) // the standby must be ready again, as it was before the drill
			}
		}
		return err
	})
	return detail, err
}

// moveTo moves services and waits until they run. It returns how long each was down, from the commit until its last start.
func (r *run) moveTo(ctx context.Context, s drill.Step, to drill.Services) (string, error) {
	r.move = nil
	doc, err := r.src.Read(ctx)
	if err != nil {
		return "", err
	}
	r.move, r.suspicions = goal.WatchMove(ctx, r.src, doc.Root(), predict(doc.Root(), to)), map[string]string{}
	for _, v := range to {
		findings, _ := standby.Served(ctx, r.client, standby.ServedRequest{Resources: v.Members, Fresh: true, Standby: v.Node})
		for _, f := range findings {
			if f.Verdict == readiness.Faulty {
				r.suspicions[f.Resource] = f.Detail
			}
		}
	}
	var began time.Time
	commit := func(ctx context.Context, edit func(*cib.Element) (*cib.Element, error)) error {
		defer func() { began = cmp.Or(began, time.Now()) }()
		return r.commit(ctx, edit)
	}
	missing, arrived := to, map[string]time.Time{}
	err = r.watched(ctx, func(now *status.Status) error {
		for _, v := range missing {
			arrived[v.ID] = now.Now
		}
		missing = to.Missing(now)
		return r.newFailure(now, s)
	}, func(ctx context.Context) error { return r.place(ctx, commit, to) })
	if err != nil {
		return "", err
	}
	var parts []string
	for _, v := range to {
		down := max(0, arrived[v.ID].Sub(began))
		r.longest = max(r.longest, down)
		parts = append(parts, fmt.Sprintf("%s %.1f s", v.ID, down.Seconds()))
	}
	return "interruption: " + strings.Join(parts, ", "), nil
}

func (r *run) place(ctx context.Context, commit goal.Commit, to drill.Services) error {
	missing, err := goal.Place(ctx, r.src, commit, to)
	if missing != nil {
		return fmt.Errorf("the cluster did not bring up %s; see \"crm explain %s\"", missing.Phrase("on"), missing[0].ID)
	}
	return err
}

// bringHome undoes the move to the standby. The pins go first, so that the cluster can recover even if the way home is barred.
func (r *run) bringHome(ctx context.Context) error {
	if err := r.commit(ctx, goal.Unpin); err != nil || r.move == nil {
		return err
	}
	return r.move.BringHome(ctx, r.src, r.commit, func(line string) { r.report(Progress{Step: line}) })
}

// check waits for the verdict on the last move, and then for what only a drill demands. It returns what was seen to work.
func (r *run) check(ctx context.Context, services drill.Services) (string, error) {
	failure, err := r.move.AwaitFailure(ctx, r.src, false, func(now *status.Status) []string {
		if missing := services.Missing(now); missing != nil {
			return []string{missing.Phrase("on") + " did not keep running"}
		}
		return nil
	})
	if failure != "" || err != nil {
		return "", cmp.Or(err, errors.New(failure))
	}
	var answers, inspected []string
	if err := retry(ctx, warmUpTimeout, func() (err error) {
		inspected, err = drillserver.Ask[[]string](ctx, r.client, "inspect", services)
		return err
	}); err != nil {
		return "", err
	}
	for _, v := range services {
		for _, id := range v.Members {
			switch f, isServed := r.move.Answer(id); {
			case f.Verdict == "":
			case f.Verdict == readiness.NotChecked:
				answers = append(answers, id+" not tested: "+f.Detail)
			case isServed:
				answers, err = append(answers, f.Detail), cmp.Or(err, r.clearSuspicion(ctx, id))
			default: // a move accepts a fault that it has not caused, but a drill would then prove nothing
				return "", fmt.Errorf("clients are not served by %s on %s (%s)", id, f.Node, f.Detail)
			}
		}
	}
	return strings.Join(slices.Concat(answers, inspected, r.move.Unverified()), "; "), err
}

// clearSuspicion records that clients were served at a virtual IP, although the standby check had warned of the node's ports.
func (r *run) clearSuspicion(ctx context.Context, address string) error {
	if r.suspicions[address] == "" {
		return nil
	}
	return r.commit(ctx, func(root *cib.Element) (*cib.Element, error) {
		return drill.Clear(root, address, r.suspicions[address]), nil
	})
}

// retry repeats a check until it passes. After the timeout it returns the check's error.
func retry(ctx context.Context, timeout time.Duration, check func() error) error {
	for began := time.Now(); ; {
		if err := check(); err == nil || time.Since(began) > timeout || !wake.Sleep(ctx, retryPause) {
			return err
		}
	}
}

// evacuate stops the clones and replicas that still run on the node, and has it sync its disks.
func (r *run) evacuate(ctx context.Context, round drill.Round) error {
	err := r.commit(ctx, func(root *cib.Element) (*cib.Element, error) {
		emptied := drill.Emptied(status.Unpack(root, time.Now()), round)
		return emptied, drill.Try(emptied, time.Now(), round.Away)
	})
	if err != nil {
		return err
	}
	now, _, err := goal.StatusWithin(ctx, r.src, returnTimeout)
	if err != nil {
		return err
	}
	if n, known := now.Node(round.Node); known {
		for _, i := range n.Active {
			if !now.Resources[i].FenceDevice {
				return fmt.Errorf("%s still runs on %s", now.Resources[i].BaseID, round.Node)
			}
		}
	}
	r.boot, err = drillserver.Ask[string](ctx, r.client, "boot", drillserver.BootQuestion{Node: round.Node, Sync: true})
	return err
}

func (r *run) reset(ctx context.Context, node string) (detail string, _ error) {
	// The pins must stay until the power is off, or a service could return to the node just before that.
	result, err := drillserver.Ask[drillserver.ResetResult](context.WithoutCancel(ctx), r.client, "reset", drillserver.ResetRequest{Node: node, Boot: r.boot})
	r.fenced, r.tooSlow = append(r.fenced, node), result.Warning
	return fmt.Sprintf("off after %.1f s", result.Took.Seconds()), err
}

// rejoin waits until the node is back with a new boot token, and lets its clones and replicas start again.
func (r *run) rejoin(ctx context.Context, round drill.Round) error {
	var boot string
	err := retry(ctx, returnTimeout, func() error {
		if boot, _ = drillserver.Ask[string](ctx, r.client, "boot", drillserver.BootQuestion{Node: round.Node}); boot != "" {
			if now, isIdle, _ := goal.StatusWithin(ctx, r.src, retryPause); boot == r.boot || isIdle && isOnline(now, round.Node) {
				return nil
			}
		}
		return fmt.Errorf("%s has not rejoined after %s; check that it boots and starts systoled", round.Node, problem.Length(returnTimeout))
	})
	switch {
	case err != nil:
		return err
	case boot == r.boot:
		return drillserver.NotReset(round.Node)
	}
	return r.place(ctx, r.commit, round.Away)
}

// awaitReady waits until the replicas have caught up, and the services could be moved to their nodes.
func (r *run) awaitReady(ctx context.Context, services drill.Services) error {
	for {
		var comparesDisks bool // as after a fencing, which takes hours for a large disk
		err := retry(ctx, returnTimeout, func() error {
			now, isIdle, err := goal.StatusWithin(ctx, r.src, retryPause)
			if !isIdle {
				return cmp.Or(err, errors.New("the cluster is still busy"))
			}
			all, err := r.client.Problems(ctx)
			all = slices.DeleteFunc(all, func(p problem.Problem) bool { return !r.scope.Concerns(p) })
			comparesDisks = slices.ContainsFunc(readiness.Read(now.Source, now.Now).Mirrors(), readiness.Mirror.AwaitsComparison) &&
				!slices.ContainsFunc(all, func(p problem.Problem) bool { return p.Handling == problem.NeedsPerson })
			if i := slices.IndexFunc(all, delaysReturn); i >= 0 {
				return errors.New(all[i].Brief())
			}
			return cmp.Or(err, drill.Try(drill.Pinned(now.Source, services), now.Now, services))
		})
		if err == nil || ctx.Err() != nil || !comparesDisks {
			return err
		}
	}
}

func delaysReturn(p problem.Problem) bool {
	return p.Kind.Traits().Drill.Has(problem.DelaysReturn) || p.Severity == problem.Critical || p.ComingUp()
}
