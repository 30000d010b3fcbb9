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

// This file finds out whether the services of a planned move work on their new nodes.

const (
	// promotionTimeout is how long a service may stay down in an idle cluster. An agent may need time to raise its score.
	promotionTimeout = 15 * time.Second
	// answerTimeout outlasts the warm-up that the daemon gives the server behind an address.
	answerTimeout = time.Minute
	// baselineTimeout bounds the client check before a move, which must not hold up the move from a sick node.
	baselineTimeout = 10 * time.Second
	pollInterval    = time.Second
)

// Trip is a planned move, with what worked before it.
type Trip struct {
	move   readiness.Move
	before *status.Status
	// services are the primitives that the move starts, and that were in service.
	services []string
	// addresses has the client check of each virtual IP among them that had no fault.
	addresses map[string]readiness.Finding
}

// BeginTrip records what works now. Call it before the move is committed.
func BeginTrip(ctx context.Context, src *source.Source, before *cib.Element, move readiness.Move) *Trip {
	t := &Trip{move: move, before: status.Unpack(before, time.Now())}
	for _, p := range primitivesIn(t.before, "") {
		starts := func(node string) bool { return slices.Contains(move.Starts[node], p.id) }
		if p.servingNodes() != nil && slices.ContainsFunc(move.Nodes(), starts) {
			t.services = append(t.services, p.id)
		}
	}
	t.addresses = soundAddresses(ctx, src, t.services)
	return t
}

// soundAddresses returns the client checks without a fault. If the daemon cannot be asked, only monitors count.
func soundAddresses(ctx context.Context, src *source.Source, resources []string) map[string]readiness.Finding {
	findings, _ := served(ctx, src, standby.ServedRequest{Resources: resources})
	// The last finding for a service that has only just started or recovered does not show yet that it works.
	if slices.ContainsFunc(findings, func(f readiness.Finding) bool { return !isReached(f) }) {
		ctx, cancel := context.WithTimeout(ctx, baselineTimeout)
		defer cancel()
		fresh, _ := served(ctx, src, standby.ServedRequest{Resources: resources, Fresh: true})
		findings = append(findings, fresh...)
	}
	sound := map[string]readiness.Finding{}
	for _, f := range findings {
		if f.IsSound() {
			sound[f.Resource] = f
		} else if f.Verdict.Concludes() {
			delete(sound, f.Resource)
		}
	}
	return sound
}

// isReached reports whether a client check has got through to a server, and has found no fault.
func isReached(f readiness.Finding) bool {
	return f.IsSound() && (f.Verdict != readiness.NotChecked || f.PortIsOpen)
}

func served(ctx context.Context, src *source.Source, q standby.ServedRequest) ([]readiness.Finding, error) {
	client, err := src.Client()
	if err != nil || q.Resources == nil {
		return nil, err
	}
	return standby.Served(ctx, client, q)
}

// Failure waits until the services work, and returns "". If one has failed on its new node, it says how, even if the
// cluster has recovered the service since. missed reports that the command has already missed a goal. A move that
// never left its node is no such failure. The error has exit status 113 if one of the goals no longer holds, or if
// the clients' check has no result.
func (t *Trip) Failure(ctx context.Context, src *source.Source, missed bool, goals ...Goal) (string, error) {
	lastBusy := time.Now()
	var firstCheck time.Time
	for isServed := false; ; {
		asked := time.Now()
		now, err := idleStatus(ctx, src)
		if err != nil {
			return "", err
		}
		if time.Since(asked) > pollInterval {
			lastBusy = time.Now()
		}
		down := t.down(now)
		switch failed := t.failedOnTarget(now, missed || down != ""); {
		case failed != "":
			return failed, nil
		case down == "" && missed:
			return "", nil
		case down != "" && t.isStuck(now), down == "" && isServed:
			if missed {
				return "", nil
			}
			return "", unsatisfied(missedGoals(now, goals))
		case down != "" && time.Since(lastBusy) > promotionTimeout:
			return down, nil
		case down != "":
			isServed = false
		default:
			if firstCheck.IsZero() {
				firstCheck = time.Now()
			}
			fault, unknown := t.askClients(ctx, src, now)
			if fault != "" {
				return fault, nil
			}
			if isServed = unknown == ""; isServed {
				continue // a check takes time, so the answer may have come from a service that has already moved back
			}
			if time.Since(firstCheck) > answerTimeout {
				return "", exit.Errorf(exit.Unsatisfied, "it is not known whether clients are served: %s", unknown)
			}
		}
		if !wake.Sleep(ctx, pollInterval) {
			return "", context.Cause(ctx)
		}
	}
}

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
// that was not in service before counts only if it may be the cause of other harm.
func (t *Trip) failedOnTarget(now *status.Status, hasDoneHarm bool) string {
	before := primitivesIn(t.before, "").byID()
	for _, p := range primitivesIn(now, "") {
		if !hasDoneHarm && !slices.Contains(t.services, p.id) {
			continue
		}
		for _, node := range slices.Sorted(maps.Keys(t.move.Starts)) {
			if slices.Contains(t.move.Starts[node], p.id) && p.failuresOn(node) > before[p.id].failuresOn(node) {
				return p.id + " has failed on " + node
			}
		}
	}
	return ""
}

// down names the first service that is not in service anywhere, unless somebody has stopped it meanwhile.
func (t *Trip) down(now *status.Status) string {
	for _, p := range primitivesIn(now, "") {
		if slices.Contains(t.services, p.id) && !p.disabled() && p.servingNodes() == nil {
			return p.id + " has not come up on another node"
		}
	}
	return ""
}

// isStuck reports whether something that the move stops is still active there, as after a failed stop.
func (t *Trip) isStuck(now *status.Status) bool {
	all := primitivesIn(now, "").byID()
	for node, stopped := range t.move.Stops {
		for _, id := range stopped {
			if slices.Contains(primitiveStates{all[id]}.nodes(), node) {
				return true
			}
		}
	}
	return false
}

// askClients has the addresses checked, and returns the first fault, or else the first check without a result.
func (t *Trip) askClients(ctx context.Context, src *source.Source, now *status.Status) (fault, unknown string) {
	addresses := slices.Sorted(maps.Keys(t.addresses))
	findings, err := served(ctx, src, standby.ServedRequest{Resources: addresses, Fresh: true})
	if err != nil {
		return "", source.Message(err)
	}
	for _, f := range findings {
		if _, faulty := f.Problem(); faulty {
			return fmt.Sprintf("clients are not served by %s on %s (%s)", f.Resource, f.Node, f.Detail), ""
		}
		provesLess := isReached(t.addresses[f.Resource]) && !isReached(f)
		if (!f.Verdict.Concludes() || provesLess) && unknown == "" {
			unknown = f.String()
		}
		addresses = slices.DeleteFunc(addresses, func(id string) bool { return id == f.Resource })
	}
	// The daemon leaves an address out while it, or a resource behind it, does not run normally.
	if unknown == "" && len(addresses) > 0 && !t.wasStopped(now) {
		unknown = addresses[0] + " or a resource behind it is not running normally"
	}
	return "", unknown
}

// wasStopped reports whether somebody has stopped or deleted one of the services since the move began.
func (t *Trip) wasStopped(now *status.Status) bool {
	current := primitivesIn(now, "").byID()
	return slices.ContainsFunc(t.services, func(id string) bool { return current[id].disabled() })
}

// Home is the node on which a top-level resource was before a move.
type Home struct {
	Resource, Node string
	Promoted       bool
}

// Away waits until the cluster is idle, and returns the homes of the resources that are not in service there. A
// clone that served on several nodes has no home.
func (t *Trip) Away(ctx context.Context, src *source.Source) (homes []Home, _ error) {
	now, err := idleStatus(ctx, src)
	if err != nil {
		return nil, err
	}
	before, current := primitivesIn(t.before, "").byID(), primitivesIn(now, "").byID()
	for _, id := range t.services {
		nodes, r := before[id].servingNodes(), before[id].instances[0]
		if len(nodes) != 1 || current[id].disabled() || slices.Contains(current[id].servingNodes(), nodes[0]) {
			continue
		}
		home := Home{t.before.Resources[t.before.Top(r.Index)].ID, nodes[0], r.Promotable}
		if !slices.Contains(homes, home) {
			homes = append(homes, home)
		}
	}
	return homes, nil
}

// AwaitHome waits until all services are back, and returns an error that names those that are not.
func (t *Trip) AwaitHome(ctx context.Context, src *source.Source) error {
	if err := Idle(ctx, src); err != nil {
		return err
	}
	for began := time.Now(); ; {
		away, err := t.Away(ctx, src)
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
