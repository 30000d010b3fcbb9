package drillrunner

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/control/catalog"
	"systole/crm/control/drill"
	"systole/crm/planning/status"
	"systole/crm/service/operation"
)

// run is the state of one drill. It records the drill's start in the CIB, runs the steps of the plan, and records the outcome.
type run struct {
	*Conductor
	plan   drill.Plan
	scope  catalog.Scope // the resources whose failures matter
	record drill.Record  // this drill's record in the CIB
	report func(Progress)

	lastStatus   *status.Status   // the last CIB that was unpacked
	tolerated    map[failure]bool // failures that existed before the drill, or before its rollback
	online       []string         // the nodes that must stay online
	boot         string           // the boot token of the node that is being fenced
	fenced       []string         // the nodes that were fenced and have returned
	addresses    []address        // the virtual IPs that the current round moves
	results      drill.Results    // the outcome for each service, from earlier drills and finished rounds
	tooSlow      string           // a warning about the fence device
	rollbackNode string           // after a failed step, only failures on this node count
	longest      time.Duration    // the longest interruption of a service so far
}

var errCancelled = errors.New("the cluster has cancelled it, because it lost contact with this node or the configuration was replaced")

// conduct runs a drill, and reports each step and the outcome. It returns an error only if the drill has not begun.
func (c *Conductor) conduct(ctx context.Context, request Request, report func(Progress)) error {
	if !c.conducting.CompareAndSwap(false, true) {
		return refusal("another drill is running on %s", c.Node)
	}
	defer c.conducting.Store(false)
	if err := refuseSecond(c.CIB().Root()); err != nil {
		return err
	}
	began, waitedFor := time.Now(), ""
	ctx, end, err := operation.Begin(ctx, operation.Request{
		Title: "crm cluster drill", Claim: c.Claim, Waiting: func(other operation.Record) { waitedFor = other.String() },
	})
	if err != nil {
		return err
	}
	defer end()
	waited := time.Since(began)
	plan, err := c.checkedPlan(ctx, request)
	if err != nil {
		return err
	}
	if !reflect.DeepEqual(plan, request.Agreed) {
		return refusal("the cluster has changed in the meantime; run the command again")
	}
	r := run{Conductor: c, plan: plan, report: report}
	r.scope = scopeOf(r.status(), request, plan.Moves())
	if err := r.begin(ctx); err != nil {
		return err
	}
	if waitedFor != "" {
		report(Progress{Step: "Wait for " + waitedFor, Took: waited})
	}
	outcome := r.runSteps(ctx)
	end() // before the command exits, so that the next one finds no record
	report(outcome)
	return nil
}

func (r *run) begin(ctx context.Context) error {
	r.record = drill.Record{State: drill.InProgress, Node: r.Node, Began: time.Now().UTC().Truncate(time.Second)}
	r.tolerateExisting()
	return r.update(ctx, func(root *cib.Element) (*cib.Element, error) {
		if drill.Last(root) == r.record { // an earlier attempt was committed, but its reply was lost
			return root, nil
		}
		r.results = drill.ResultsIn(status.Unpack(root, time.Now()))
		return r.record.Into(root, r.results), refuseSecond(root)
	})
}

// write changes the configuration, unless the CIB no longer has this drill's record.
func (r *run) write(ctx context.Context, edit func(root *cib.Element) (*cib.Element, error)) error {
	return r.update(ctx, func(root *cib.Element) (*cib.Element, error) {
		if drill.Last(root) != r.record {
			return nil, errCancelled
		}
		return edit(root)
	})
}

// runSteps runs the plan until a step fails or the request ends, and returns the outcome.
func (r *run) runSteps(request context.Context) Progress {
	for _, step := range r.plan.Steps() {
		ctx := request
		if triesStandby(step) { // even if the command is killed, the services must not be left on a standby that cannot run them
			ctx = context.WithoutCancel(request)
		}
		if step.Action != drill.CheckAway && request.Err() != nil { // once services are on the standby, they are still checked there
			return r.finish(ctx, drill.Interrupted, "")
		}
		err := r.runAndReport(ctx, step)
		if ctx.Err() != nil || r.shuttingDown.Load() {
			return r.finish(ctx, drill.Interrupted, "")
		}
		if err != nil {
			r.rollBack(ctx, step)
			r.results.Set(step.Home.IDs(), drill.Result{State: drill.Failed, Detail: step.Title})
			r.finish(ctx, drill.Failed, step.Title) // if this fails, Conductor.Run cleans up
			r.awaitIdle(ctx)
			return Progress{Error: err.Error(), Detail: step.Home.Locations(r.status())}
		}
		if step.Action == drill.CheckHome {
			r.results.Set(step.Home.IDs(), r.record.Pass())
		}
	}
	summary := fmt.Sprintf("longest interruption %.1f s", r.longest.Seconds())
	if r.plan.Service != "" {
		summary = r.plan.Service + ", " + summary
	}
	if r.fenced != nil {
		summary += ", fenced " + strings.Join(r.fenced, ", ")
	}
	if r.tooSlow != "" {
		summary += "; warning: " + r.tooSlow
	}
	return r.finish(request, drill.Passed, summary)
}

func (r *run) runAndReport(ctx context.Context, step drill.Step) error {
	operation.Announce(ctx, step.Title)
	began := time.Now()
	detail, err := r.runStep(ctx, step)
	p := Progress{Step: step.Title, Took: time.Since(began), Detail: detail}
	if err != nil {
		p.Error = err.Error()
	}
	r.report(p)
	return err
}

// settleTimeout bounds the wait for a recovery. The services are not pinned meanwhile.
const settleTimeout = 5 * time.Minute

func (r *run) awaitIdle(ctx context.Context) {
	_, _ = r.Backend.Settle(ctx, settleTimeout) // the caller reads the outcome from the CIB
	r.CatchUp(ctx)
}

// finish removes the constraints and records the outcome, even if the user's command has exited.
func (r *run) finish(ctx context.Context, state drill.State, detail string) Progress {
	ctx = context.WithoutCancel(ctx)
	ended := r.record
	ended.State = state
	ended.Detail = detail
	if state == drill.Passed {
		ended.Services = strings.Join(r.plan.Moves(), " ")
	}
	record := func(root *cib.Element) (*cib.Element, error) { return ended.Into(root, r.results), nil }
	if err := r.write(ctx, record); err != nil {
		return Progress{Error: "its result cannot be recorded: " + err.Error()}
	}
	r.RecordEvent(ctx, command.Told{Kind: string(api.EventChange), Time: time.Now(), Warning: state != drill.Passed,
		User: api.PeerFrom(ctx).User, Text: "Drill " + ended.String()})
	if state == drill.Interrupted {
		return Progress{Error: "it was interrupted"}
	}
	return Progress{Detail: detail}
}
