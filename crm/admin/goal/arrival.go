package goal

import (
	"context"
	"fmt"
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

// This file finds out whether a planned move (a standby, a move or a ban) has broken a service, so that the command can
// undo it. It records what works before the move, and afterwards waits until the same things work again.
//
// A service works if it runs, and its virtual IPs pass the client check: the daemon connects to them as a client would.

const (
	// promotionTimeout is how long a service may stay down in an idle cluster.
	// An agent may need time to raise its promotion score.
	promotionTimeout = 15 * time.Second
	// answerTimeout is how long the client check may stay without a result after the move. It outlasts the warm-up
	// that the daemon gives the server behind an address.
	answerTimeout = time.Minute
	// baselineTimeout bounds the client check before a move, which must not hold up the move from a sick node.
	baselineTimeout = 10 * time.Second
	pollInterval    = time.Second
)

// MoveWatch follows one planned move. Get it from [WatchMove].
type MoveWatch struct {
	move   readiness.Move
	before *status.Status
	// services are the primitives that the move starts, and that were in service.
	services []string
	// addresses has the client check of each virtual IP among them that served something.
	addresses map[string]readiness.Finding
}

// WatchMove records what works now. Call it before the move is committed.
func WatchMove(ctx context.Context, src *source.Source, before *cib.Element, move readiness.Move) *MoveWatch {
	w := &MoveWatch{move: move, before: status.Unpack(before, time.Now())}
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
			fault, unknown := w.checkAsClient(ctx, src, now)
			if fault != "" {
				return fault, nil
			}
			clientsWereServed = unknown == ""
			if clientsWereServed {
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

// failedOnTarget names the first primitive that has newly failed on a node to which the move has sent it. One
// that was not in service before counts only if somethingIsWrong, because it may then be the cause.
func (w *MoveWatch) failedOnTarget(now *status.Status, somethingIsWrong bool) string {
	before := primitivesIn(w.before, "").byID()
	for _, p := range primitivesIn(now, "") {
		if !somethingIsWrong && !slices.Contains(w.services, p.id) {
			continue
		}
		for _, node := range slices.Sorted(maps.Keys(w.move.Starts)) {
			if slices.Contains(w.move.Starts[node], p.id) && p.failuresOn(node) > before[p.id].failuresOn(node) {
				return p.id + " has failed on " + node
			}
		}
	}
	return ""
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

// checkAsClient has the addresses checked, and returns the first fault, or else the first check without a result.
func (w *MoveWatch) checkAsClient(ctx context.Context, src *source.Source, now *status.Status) (fault, unknown string) {
	unreported := slices.Sorted(maps.Keys(w.addresses)) // an address is removed once its finding has been read
	findings, err := clientChecks(ctx, src, standby.ServedRequest{Resources: unreported, Fresh: true})
	if err != nil {
		return "", source.Message(err)
	}
	for _, f := range findings {
		before := w.addresses[f.Resource]
		_, isFaulty := f.Problem()
		// A page that was broken before the move is no reason to undo it, and hides no other page.
		if lost, _ := readiness.ComparePages(before.Pages, f.Pages); isFaulty && (before.IsSound() || lost != nil) {
			return fmt.Sprintf("clients are not served by %s on %s (%s)", f.Resource, f.Node, f.Detail), ""
		}
		provesLessThanBefore := reachedServer(before) && !reachedServer(f) || isFaulty && lacksResult(before.Pages, f.Pages)
		isInconclusive := !f.Verdict.Concludes() || provesLessThanBefore
		if isInconclusive && unknown == "" {
			unknown = f.String()
		}
		unreported = slices.DeleteFunc(unreported, func(id string) bool { return id == f.Resource })
	}
	// The daemon leaves an address out while it, or a resource behind it, does not run normally.
	if unknown == "" && len(unreported) > 0 && !w.wasStopped(now) {
		unknown = unreported[0] + " or a resource behind it is not running normally"
	}
	return "", unknown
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

// Home is the node on which a top-level resource was before a move.
type Home struct {
	Resource, Node string
	Promoted       bool
}

// NotHome waits until the cluster is idle, and returns the homes of the resources that are not in service there. A
// clone that served on several nodes has no home.
func (w *MoveWatch) NotHome(ctx context.Context, src *source.Source) (homes []Home, _ error) {
	now, err := idleStatus(ctx, src)
	if err != nil {
		return nil, err
	}
	before, current := primitivesIn(w.before, "").byID(), primitivesIn(now, "").byID()
	for _, id := range w.services {
		nodes, r := before[id].servingNodes(), before[id].instances[0]
		hasHome := len(nodes) == 1
		if !hasHome || current[id].disabled() || slices.Contains(current[id].servingNodes(), nodes[0]) {
			continue
		}
		home := Home{Resource: w.before.Resources[w.before.Top(r.Index)].ID, Node: nodes[0], Promoted: r.Promotable}
		if !slices.Contains(homes, home) {
			homes = append(homes, home)
		}
	}
	return homes, nil
}

// AwaitHome waits until all services are back, and returns an error that names those that are not.
func (w *MoveWatch) AwaitHome(ctx context.Context, src *source.Source) error {
	if err := Idle(ctx, src); err != nil {
		return err
	}
	for began := time.Now(); ; {
		away, err := w.NotHome(ctx, src)
		if err != nil || away == nil {
			return err
		}
		if time.Since(began) > promotionTimeout || !wake.Sleep(ctx, pollInterval) {
			var missed []string
			for _, home := range away {
				missed = append(missed, WithExplainHint(home.Resource, "is not back on "+home.Node))
			}
			return fmt.Errorf("%s", strings.Join(missed, "\n"))
		}
	}
}
