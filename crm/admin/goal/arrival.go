package goal

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/consensus/wake"
	"systole/crm/planning/status"
	"systole/crm/readiness"
	"systole/crm/service/standby"
)

// This file finds out whether a planned move (a standby, a move, a ban or a drill) has broken a service, so that the
// command can undo it. It records what works before the move, and afterwards waits until the same things work again.
//
// A service works if it runs, its own check passes (evidence.go), and its virtual IPs pass the client check: the daemon
// connects to them as a client would.

const (
	// promotionTimeout is how long a service may stay down in an idle cluster.
	// An agent may need time to raise its promotion score.
	promotionTimeout = 15 * time.Second
	// answerTimeout is how long the client check may stay without a result after the move. It outlasts the warm-up
	// that the daemon gives the server behind an address, and the minute that a unit's check gives its server to open its port.
	answerTimeout = 75 * time.Second
	// baselineTimeout bounds the client check before a move, which must not hold up the move from a sick node.
	baselineTimeout = 10 * time.Second
	// minUptime is how long the services must stay up, to catch one that dies right after its start.
	minUptime    = 3 * time.Second
	pollInterval = time.Second
)

// MoveWatch follows one planned move. Get it from [WatchMove].
type MoveWatch struct {
	move   readiness.Move
	before *status.Status
	// services are the primitives that the move starts, and that were in service.
	services []string
	// addresses has the client check of each virtual IP among them that served something.
	addresses map[string]readiness.Finding
	// verified has the primitives whose check or client check has passed after the move.
	verified map[string]bool
	// answers has the last client check of each virtual IP after the move.
	answers map[string]readiness.Finding
	last    *status.Status // the one on which the verdict rests
}

// verdict is what one round of checks has found after a move. Each field describes one finding, or is "".
type verdict struct {
	fault       string // something that worked before has failed
	stillBroken string // a service serves nobody, and did not before either
	unknown     string // a check has no result yet
}

// WatchMove records what works now. Call it before the move is committed.
func WatchMove(ctx context.Context, src *source.Source, before *cib.Element, move readiness.Move) *MoveWatch {
	w := &MoveWatch{move: move, before: status.Unpack(before, time.Now()), verified: map[string]bool{}, answers: map[string]readiness.Finding{}}
	for _, p := range primitivesIn(w.before, "") {
		starts := func(node string) bool { return slices.Contains(move.Starts[node], p.id) }
		if p.servingNodes() != nil && slices.ContainsFunc(move.Nodes(), starts) {
			w.services = append(w.services, p.id)
		}
	}
	w.addresses = servingAddresses(ctx, src, w.services)
	return w
}

// servingAddresses returns, by resource ID, the client checks that have no fault, or have found a page that works.
// It is empty if the daemon cannot be asked; the move is then judged by the resources' monitors alone.
func servingAddresses(ctx context.Context, src *source.Source, resources []string) map[string]readiness.Finding {
	findings, _ := clientChecks(ctx, src, standby.ServedRequest{Resources: resources})
	// The last finding for a service that has only just started or recovered does not show yet that it works.
	if slices.ContainsFunc(findings, func(f readiness.Finding) bool { return !reachedServer(f) }) {
		ctx, cancel := context.WithTimeout(ctx, baselineTimeout)
		defer cancel()
		fresh, _ := clientChecks(ctx, src, standby.ServedRequest{Resources: resources, Fresh: true})
		findings = append(findings, fresh...)
	}
	sound := map[string]readiness.Finding{}
	for _, f := range findings {
		if f.IsSound() || servesPage(f) {
			sound[f.Resource] = f
		} else if f.Verdict.Concludes() { // a fresh fault overrules the earlier finding
			delete(sound, f.Resource)
		}
	}
	return sound
}

// servesPage reports whether a client check has found that some page works, whatever the others do.
func servesPage(f readiness.Finding) bool {
	for page, state := range f.Pages {
		if state == readiness.PageServed && strings.Contains(page, "://") {
			return true
		}
	}
	return false
}

// reachedServer reports whether a client check has got through to a server, and has found no fault.
func reachedServer(f readiness.Finding) bool {
	return f.IsSound() && (f.Verdict != readiness.NotChecked || f.PortIsOpen)
}

// clientChecks asks the daemon for the results of its client checks.
func clientChecks(ctx context.Context, src *source.Source, q standby.ServedRequest) ([]readiness.Finding, error) {
	client, err := src.Client()
	if err != nil || q.Resources == nil {
		return nil, err
	}
	return standby.Served(ctx, client, q)
}

// AwaitFailure waits for the result of the move. It returns a description of the failure if a service has failed on its
// new node, even if the cluster has recovered it since. It returns "" if the services work, or never left their nodes.
//
// goalWasMissed is true if the command is already going to report one of its goals as missed. The error has exit
// status 113 if a goal no longer holds, or if the client check has no result.
func (w *MoveWatch) AwaitFailure(
	ctx context.Context, src *source.Source, goalWasMissed bool, goals ...Goal,
) (failure string, _ error) {
	lastBusy := time.Now()
	var firstClientCheck time.Time
	clientsWereServed := false // in the previous iteration
	for {
		asked := time.Now()
		now, err := idleStatus(ctx, src)
		if err != nil {
			return "", err
		}
		w.last = now
		if hadToWait := time.Since(asked) > pollInterval; hadToWait {
			lastBusy = time.Now()
		}
		down := w.firstDown(now)
		allRun := down == ""
		somethingIsWrong := goalWasMissed || !allRun
		if failed := w.failedOnTarget(now, somethingIsWrong); failed != "" {
			return failed, nil
		}
		neverLeft := !allRun && w.isStuck(now)
		hasArrived := allRun && clientsWereServed
		switch { // the first case that matches decides
		case goalWasMissed && (allRun || neverLeft): // the caller reports the goal, and there is nothing to add
			return "", nil
		case hasArrived, neverLeft:
			return "", unsatisfied(missedGoals(now, goals))
		case !allRun && time.Since(lastBusy) > promotionTimeout:
			return down, nil
		case !allRun: // the service may still come up
			clientsWereServed = false
		default: // all services run, but no client check has confirmed that yet
			if firstClientCheck.IsZero() {
				firstClientCheck = time.Now()
			}
			clients, monitors := w.checkAsClient(ctx, src, now), w.checkMonitors(now)
			if fault := cmp.Or(clients.fault, monitors.fault); fault != "" {
				return fault, nil
			}
			unknown := cmp.Or(clients.unknown, monitors.unknown)
			if broken := cmp.Or(clients.stillBroken, monitors.stillBroken); broken != "" && unknown == "" {
				return "", exit.Errorf(exit.Unsatisfied, "%s; that did not work before the move either", broken)
			}
			clientsWereServed = unknown == ""
			if clientsWereServed {
				if w.services != nil && !wake.Sleep(ctx, minUptime-time.Since(firstClientCheck)) {
					return "", context.Cause(ctx)
				}
				// Read the status once more: the answer may have come from a service that has already moved back.
				continue
			}
			if time.Since(firstClientCheck) > answerTimeout {
				return "", exit.Errorf(exit.Unsatisfied, "it is not known whether clients are served: %s", unknown)
			}
		}
		if !wake.Sleep(ctx, pollInterval) {
			return "", context.Cause(ctx)
		}
	}
}

// idleStatus waits until the cluster has nothing more to do, and returns its status.
func idleStatus(ctx context.Context, src *source.Source) (*status.Status, error) {
	if err := Idle(ctx, src); err != nil {
		return nil, err
	}
	doc, err := src.Read(ctx)
	if err != nil {
		return nil, err
	}
	return status.Unpack(doc.Root(), time.Now()), nil
}

// StatusWithin returns the status once the cluster has nothing more to do, or after the timeout.
func StatusWithin(ctx context.Context, src *source.Source, timeout time.Duration) (_ *status.Status, isIdle bool, _ error) {
	client, err := src.Client()
	if err != nil {
		return nil, false, err
	}
	settled, err := client.Settle(ctx, timeout)
	if err != nil {
		return nil, false, source.WithExitCode(err)
	}
	doc, err := src.Read(ctx)
	if err != nil {
		return nil, false, err
	}
	return status.Unpack(doc.Root(), time.Now()), settled.Settled, nil
}

// failedOnTarget names the first primitive that has newly failed on a node to which the move has sent it. One
// that was not in service before counts only if somethingIsWrong, because it may then be the cause.
func (w *MoveWatch) failedOnTarget(now *status.Status, somethingIsWrong bool) string {
	for p, node := range w.newFailures(now) {
		if somethingIsWrong || slices.Contains(w.services, p.id) {
			return p.id + " has failed on " + node
		}
	}
	return ""
}

// newFailures yields each primitive that has newly failed on a node to which the move has sent it, and that node.
func (w *MoveWatch) newFailures(now *status.Status) iter.Seq2[primitiveState, string] {
	return func(yield func(primitiveState, string) bool) {
		before := primitivesIn(w.before, "").byID()
		for _, p := range primitivesIn(now, "") {
			for _, node := range slices.Sorted(maps.Keys(w.move.Starts)) {
				if slices.Contains(w.move.Starts[node], p.id) && p.failuresOn(node) > before[p.id].failuresOn(node) && !yield(p, node) {
					return
				}
			}
		}
	}
}

// firstDown names the first service that is not in service anywhere, unless somebody has stopped it meanwhile.
func (w *MoveWatch) firstDown(now *status.Status) string {
	for _, p := range primitivesIn(now, "") {
		if slices.Contains(w.services, p.id) && !p.disabled() && p.servingNodes() == nil {
			return p.id + " has not come up on another node"
		}
	}
	return ""
}

// isStuck reports whether something that the move stops is still active there, as after a failed stop.
func (w *MoveWatch) isStuck(now *status.Status) bool {
	all := primitivesIn(now, "").byID()
	for node, stopped := range w.move.Stops {
		for _, id := range stopped {
			if slices.Contains(primitiveStates{all[id]}.nodes(), node) {
				return true
			}
		}
	}
	return false
}

// checkAsClient has the addresses checked.
func (w *MoveWatch) checkAsClient(ctx context.Context, src *source.Source, now *status.Status) (v verdict) {
	unreported := slices.Sorted(maps.Keys(w.addresses)) // an address is removed once its finding has been read
	findings, err := clientChecks(ctx, src, standby.ServedRequest{Resources: w.services, Fresh: true})
	if err != nil && unreported != nil {
		return verdict{unknown: source.Message(err)}
	}
	for _, f := range findings {
		before, hasServed := w.addresses[f.Resource]
		_, isFaulty := f.Problem()
		lost, _ := readiness.ComparePages(before.Pages, f.Pages)
		unserved := fmt.Sprintf("clients are not served by %s on %s (%s)", f.Resource, f.Node, f.Detail)
		switch {
		case isFaulty && hasServed && (before.IsSound() || lost != nil):
			v.fault = unserved
		case !f.Verdict.Concludes(), hasServed && reachedServer(before) && !reachedServer(f), isFaulty && lacksResult(before.Pages, f.Pages):
			v.unknown = cmp.Or(v.unknown, f.String())
		case f.Verdict == readiness.Faulty && !hasServed && !servesPage(f):
			v.stillBroken = unserved
		}
		// A page that was broken before the move is no reason to undo it, and hides no other page.
		w.verified[f.Resource] = f.Verdict == readiness.Passed || f.Verdict == readiness.Noted || servesPage(f)
		w.answers[f.Resource] = f
		unreported = slices.DeleteFunc(unreported, func(id string) bool { return id == f.Resource })
	}
	// The daemon leaves an address out while it, or a resource behind it, does not run normally.
	if len(unreported) > 0 && !w.wasStopped(now) {
		v.unknown = cmp.Or(v.unknown, unreported[0]+" or a resource behind it is not running normally")
	}
	return v
}

// lacksResult reports whether a page that was served before has no result now, as while its server may still be starting.
// Release 1.5.0 reports no pages at all.
func lacksResult(before, now readiness.PageStates) bool {
	for page, state := range before {
		if state == readiness.PageServed && now != nil && now[page] == "" {
			return true
		}
	}
	return false
}

// wasStopped reports whether somebody has stopped or deleted one of the services since the move began.
func (w *MoveWatch) wasStopped(now *status.Status) bool {
	current := primitivesIn(now, "").byID()
	return slices.ContainsFunc(w.services, func(id string) bool { return current[id].disabled() })
}
