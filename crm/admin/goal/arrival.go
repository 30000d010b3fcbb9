package goal

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"systole/crm/admin/source"
	"systole/crm/cib"
	"systole/crm/consensus/wake"
	"systole/crm/readiness"
	"systole/crm/readiness/standby"
	"systole/crm/status"
)

// This file finds out whether the services of a planned move work on their new nodes.

const (
	// promotionTimeout is how long a service may stay down in an idle cluster. An agent may need time to raise its score.
	promotionTimeout = 15 * time.Second
	// answerTimeout outlasts the warm-up that the daemon gives the server behind an address.
	answerTimeout = time.Minute
	pollInterval  = time.Second
)

// Trip is a planned move, with what worked before it.
type Trip struct {
	move   readiness.Move
	before *status.Status
	// services are the primitives that the move starts, and that were in service.
	services []string
	// addresses are the virtual IPs among them whose clients were served.
	addresses []string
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
	findings, _ := served(ctx, src, standby.ServedRequest{Resources: t.services}) // without them, only monitors count
	for _, f := range findings {
		if f.IsSound() {
			t.addresses = append(t.addresses, f.Resource)
		}
	}
	return t
}

func served(ctx context.Context, src *source.Source, q standby.ServedRequest) ([]readiness.Finding, error) {
	client, err := src.Client()
	if err != nil || q.Resources == nil {
		return nil, err
	}
	return standby.Served(ctx, client, q)
}

// Failure waits until the services work, and returns "". If one has failed on its new node, it says how. missed reports
// that the command has missed another goal. A move that never left its node is no such failure. warn gets what is
// unknown.
func (t *Trip) Failure(ctx context.Context, src *source.Source, missed bool, warn func(string)) (string, error) {
	began := time.Now()
	lastBusy := began
	for {
		asked := time.Now()
		now, err := idleStatus(ctx, src)
		if err != nil {
			return "", err
		}
		if time.Since(asked) > pollInterval {
			lastBusy = time.Now()
		}
		failed, down := t.failedOnTarget(now), t.down(now)
		switch {
		case failed != "" && (missed || down != ""):
			return failed, nil
		case down == "" && missed, down != "" && t.isStuck(now):
			return "", nil
		case down != "" && time.Since(lastBusy) > promotionTimeout:
			return down, nil
		case down == "":
			fault, unknown := t.askClients(ctx, src)
			if unknown == "" || fault != "" {
				return fault, nil
			}
			if time.Since(began) > answerTimeout {
				warn("it is not known whether clients are served: " + unknown)
				return "", nil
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

// failedOnTarget names the first primitive that has newly failed on a node to which the move has sent it.
func (t *Trip) failedOnTarget(now *status.Status) string {
	before := primitivesIn(t.before, "").byID()
	for _, p := range primitivesIn(now, "") {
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
func (t *Trip) askClients(ctx context.Context, src *source.Source) (fault, unknown string) {
	findings, err := served(ctx, src, standby.ServedRequest{Resources: t.addresses, Fresh: true})
	if err != nil {
		return "", source.Message(err)
	}
	for _, f := range findings {
		if _, faulty := f.Problem(); faulty {
			return fmt.Sprintf("clients are not served by %s on %s (%s)", f.Resource, f.Node, f.Detail), ""
		}
		if !f.Verdict.Concludes() && unknown == "" {
			unknown = f.String()
		}
	}
	return "", unknown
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
