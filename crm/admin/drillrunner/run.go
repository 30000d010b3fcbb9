// Package drillrunner carries out "crm cluster drill": a failover test that moves services to their standby and back.
//
// It runs in the command's job, and moves the services as a planned move does (crm/admin/goal). crm/service/drillserver does
// what only a daemon can. See crm/control/drill/DESIGN.md.
package drillrunner

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	"systole/crm/admin/goal"
	"systole/crm/admin/source"
	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/control/catalog"
	"systole/crm/control/drill"
	"systole/crm/planning/status"
	"systole/crm/service/drillserver"
	"systole/crm/service/operation"
)

// This file turns the rounds of a drill into the steps of an operation, and records its start and its outcome in the CIB.

// Progress is the outcome of one step or, without a Step, of the drill.
type Progress struct {
	Step string
	Took time.Duration
	Err  error
	// Detail has the interruptions of a step, or the summary of the drill.
	Detail string
}

// run is the state of one drill.
type run struct {
	src    *source.Source
	client *api.Client
	report func(Progress)

	before    *status.Status // when the drill began
	tolerated []failure      // the failures of that time
	scope     catalog.Scope  // the resources whose failures matter
	record    drill.Record   // this drill's record in the CIB
	results   drill.Results  // the outcome for each service, from earlier drills and finished rounds

	step       drill.Step        // the one that runs, or has failed
	move       *goal.MoveWatch   // follows the last move
	suspicions map[string]string // by virtual IP, the standby check's warning about the ports of that move's target
	boot       string            // the boot token of the node that is being fenced
	fenced     []string          // the nodes that were fenced
	tooSlow    string            // a warning about the fence device
	longest    time.Duration     // the longest interruption of a service so far
}

var (
	errCancelled   = errors.New("the cluster has cancelled it, because it lost contact with the command or the configuration was replaced")
	errInterrupted = errors.New("it was interrupted")
)

// Drill carries out the plan that the user has agreed to, reports each step, and returns the outcome. ctx must belong to an
// operation. Its end interrupts the drill. The error is for a drill that has not begun.
func Drill(
	ctx context.Context, src *source.Source, request drillserver.Request, agreed drill.Plan, report func(Progress),
) (Progress, error) {
	plan, _, err := Plan(ctx, src, request)
	if err != nil {
		return Progress{}, err
	}
	if !reflect.DeepEqual(plan, agreed) {
		return Progress{}, drillserver.Refusal("the cluster has changed in the meantime; run the command again")
	}
	r := run{src: src, report: report}
	r.client, _ = src.Client() // Plan has used it
	if err := r.begin(ctx); err != nil {
		return Progress{}, err
	}
	r.tolerated, r.scope = failures(r.before), drillserver.ScopeOf(r.before, request, plan.Moves())
	for _, round := range plan.Rounds {
		if _, err := operation.Run(ctx, r.steps(round)...); err != nil {
			return r.fail(context.WithoutCancel(ctx), err), nil
		}
		r.results.Set(round.Home.IDs(), r.record.Pass())
	}
	passed := r.ended(drill.Passed, r.summary(plan))
	passed.Services = strings.Join(plan.Moves(), " ")
	return Progress{Detail: passed.Detail, Err: r.finish(context.WithoutCancel(ctx), passed)}, nil
}

func (r *run) begin(ctx context.Context) error {
	node, err := r.client.Status(ctx)
	if err != nil {
		return err
	}
	r.record = drill.Record{State: drill.InProgress, Node: node.Node, Began: time.Now().UTC().Truncate(time.Second)}
	_, _, err = r.src.Update(ctx, source.Change{Client: drillserver.Origin}, func(root *cib.Element) (*cib.Element, error) {
		if drill.Last(root) == r.record { // an earlier attempt was committed, but its reply was lost
			return root, nil
		}
		r.before = status.Unpack(root, time.Now())
		r.results = drill.ResultsIn(r.before)
		return r.record.Into(root, r.results), drillserver.RefuseSecond(root)
	})
	return err
}

// commit changes the configuration, unless the CIB no longer has this drill's record.
func (r *run) commit(ctx context.Context, edit func(root *cib.Element) (*cib.Element, error)) error {
	_, _, err := r.src.Update(ctx, source.Change{Client: drillserver.Origin}, func(root *cib.Element) (*cib.Element, error) {
		if drill.Last(root) != r.record {
			return nil, errCancelled
		}
		return edit(root)
	})
	return err
}

// steps returns the steps of a round. Only a failure on the way to the standby, or in the check there, is undone. After any
// later one, the services are on a node that has passed its check, or already at home.
func (r *run) steps(round drill.Round) (all []operation.Step) {
	for _, s := range round.Steps() {
		all = append(all, operation.Step{Name: s.Title, Do: func(ctx context.Context) error {
			r.step = s
			switch {
			case s.Action != drill.CheckAway && ctx.Err() != nil: // once services are on the standby, they are still checked there
				return operation.Final(errInterrupted)
			case s.Action == drill.MoveAway, s.Action == drill.CheckAway: // they must not be left on one that cannot run them
				return r.reported(s, func() (string, error) { return r.runStep(context.WithoutCancel(ctx), s) })
			}
			err := r.reported(s, func() (string, error) { return r.runStep(ctx, s) })
			if err != nil && ctx.Err() != nil {
				err = errInterrupted
			}
			return operation.Final(err)
		}})
	}
	all[0].Undo = func(ctx context.Context) error {
		return r.reported(round.Return(), func() (string, error) { return "", r.bringHome(ctx) })
	}
	return all
}

func (r *run) reported(s drill.Step, do func() (detail string, _ error)) error {
	began := time.Now()
	detail, err := do()
	r.report(Progress{Step: s.Title, Took: time.Since(began), Detail: detail, Err: err})
	return err
}

// settleTimeout bounds the wait for a recovery. The services are not pinned meanwhile.
const settleTimeout = 5 * time.Minute

// fail ends the drill after a step has returned an error. If the outcome cannot be recorded, the daemon cleans up.
func (r *run) fail(ctx context.Context, err error) Progress {
	if errors.Is(err, errInterrupted) {
		return Progress{Err: errors.Join(errInterrupted, r.finish(ctx, r.ended(drill.Interrupted, "")))}
	}
	r.results.Set(r.step.Home.IDs(), drill.Result{State: drill.Failed, Detail: r.step.Title})
	if r.finish(ctx, r.ended(drill.Failed, r.step.Title)) == nil {
		if now, _, _ := goal.StatusWithin(ctx, r.src, settleTimeout); now != nil {
			return Progress{Err: err, Detail: r.step.Home.Locations(now)}
		}
	}
	return Progress{Err: err}
}

func (r *run) summary(plan drill.Plan) string {
	text := fmt.Sprintf("longest interruption %.1f s", r.longest.Seconds())
	if plan.Service != "" {
		text = plan.Service + ", " + text
	}
	if r.fenced != nil {
		text += ", fenced " + strings.Join(r.fenced, ", ")
	}
	if r.tooSlow != "" {
		text += "; warning: " + r.tooSlow
	}
	return text
}

func (r *run) ended(state drill.State, detail string) drill.Record {
	return drill.Record{State: state, Node: r.record.Node, Began: r.record.Began, Detail: detail}
}

// finish removes the pins, and records the outcome.
func (r *run) finish(ctx context.Context, ended drill.Record) error {
	_, _, err := r.src.Update(ctx, source.Change{Client: drillserver.Origin}, func(root *cib.Element) (*cib.Element, error) {
		if last := drill.Last(root); last != r.record && last != ended { // it is the latter if a reply was lost
			return nil, errCancelled
		}
		return ended.Into(root, r.results), nil
	})
	if err != nil {
		return fmt.Errorf("its result cannot be recorded: %w", err)
	}
	_, _ = drillserver.Ask[struct{}](ctx, r.client, "ended", ended) // the event only repeats the record
	return nil
}
