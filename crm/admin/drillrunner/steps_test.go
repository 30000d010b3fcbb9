package drillrunner

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/crm/control/drill"
	"systole/crm/planning/status"
	"systole/crm/readiness"
	"systole/crm/service/drillserver"
	"systole/crm/service/rpc"
	"systole/crm/service/standby"
)

var webRound = drill.Round{Node: "a",
	Home: drill.Services{{ID: "web", Node: "a", Members: []string{"web"}}},
	Away: drill.Services{{ID: "web", Node: "b", Members: []string{"web"}}},
}

// begun returns a drill that has begun while web ran on a.
func begun(t *testing.T, d *daemon) (context.Context, *run) {
	d.before = webOn(t, "a").String()
	ctx, src := d.serve(t, http.NotFoundHandler())
	client, _ := src.Client()
	return ctx, &run{src: src, client: client, before: status.Unpack(webOn(t, "a").Root(), time.Now())}
}

func TestMoveWaitsForTheCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const startTakes = 8110 * time.Millisecond
		d := &daemon{after: webOn(t, "b").String(), idle: idleAfter(startTakes)}
		ctx, r := begun(t, d)
		_, err := r.runStep(ctx, webRound.Steps()[0])
		if late := r.longest - startTakes; err != nil || late < 0 || late > 4*watchPause || d.asked.Load() > 10 {
			t.Errorf("measured %v, asked the DC %d times, error %v", r.longest, d.asked.Load(), err)
		}
	})
}

func TestMoveIsJudgedByTheNewestStatus(t *testing.T) {
	const stuck = `the cluster did not bring up web on b; see "crm explain web"`
	for _, row := range []struct {
		name, endsOn string
		delay        time.Duration
		wantErr      string
	}{
		{"the DC answers late", "b", 30 * time.Second, ""},
		{"this node lags behind", "b", time.Millisecond, ""},
		{"the service stays", "a", time.Millisecond, stuck},
		{"the service stays and the DC answers late", "a", 30 * time.Second, stuck},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, r := begun(t, &daemon{after: webOn(t, row.endsOn).String(), idle: idleAfter(row.delay), local: webOn(t, "a").String()})
				_, err := r.runStep(ctx, webRound.Steps()[0])
				if got := cmp.Or(err, errors.New("")).Error(); got != row.wantErr {
					t.Errorf("error %q, want %q", got, row.wantErr)
				}
			})
		})
	}
}

// The service is pinned, so the drill must not wait for the cluster to become idle before it gives up.
func TestFailureEndsAStepInABusyCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &daemon{}
		ctx, r := begun(t, d)
		d.before = strings.Replace(webOn(t, "b").String(), `rc-code="0"`, `rc-code="1"`, 1)
		began := time.Now()
		_, err := r.runStep(ctx, webRound.Steps()[0])
		if err == nil || !strings.Contains(err.Error(), "the start of web failed on b") || time.Since(began) > time.Second {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}

// A daemon that has just been reloaded has no quorum for a moment, and its own copy of the CIB shows that.
func TestReloadIsNoLostNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &daemon{after: webOn(t, "b").String(), idle: idleAfter(time.Second)}
		ctx, r := begun(t, d)
		d.local = strings.Replace(d.before, `crmd="online"`, `crmd="offline"`, 1)
		if _, err := r.runStep(ctx, webRound.Steps()[0]); err != nil {
			t.Error(err)
		}
	})
}

func answering[In, Out any](out Out) http.Handler {
	return rpc.Endpoint(api.MaxBody, func(context.Context, In) (Out, error) { return out, nil })
}

func TestDrillNeedsTheSameRelease(t *testing.T) {
	const older, unproven, why = "it would start an older release of web", "could then not come back", "b has 17, but a has 15"
	for _, row := range []struct {
		relation        readiness.Relation
		plain, ifForced string // parts of the refusals; "" if the drill may begin
	}{
		{readiness.SameRelease, "", ""},
		{readiness.NewerRelease, older, older},
		{readiness.ChangedRelease, older, older},
		{readiness.OlderRelease, older, older},
		{readiness.UnknownRelease, unproven, ""},
	} {
		for force, want := range map[bool]string{false: row.plain, true: row.ifForced} {
			synctest.Test(t, func(t *testing.T) {
				plan, routes := drill.Plan{Rounds: []drill.Round{webRound}}, http.NewServeMux()
				routes.Handle(drillserver.AdminPrefix+"plan", answering[drillserver.Request](plan))
				routes.Handle(standby.ReleasesAdminPath,
					answering[readiness.Move]([]readiness.Release{{Resource: "web", Node: "b", Relation: row.relation, Why: why}}))
				d := &daemon{before: strings.ReplaceAll(webOn(t, "a").String(), "Dummy", "mysql")}
				ctx, src := d.serve(t, routes)
				_, _, err := Plan(ctx, src, drillserver.Request{Force: force})
				if want == "" {
					if err != nil {
						t.Errorf("%q, force %t: %v", row.relation, force, err)
					}
					return
				}
				_, afterPrompt := Drill(ctx, src, drillserver.Request{Force: force}, plan, nil)
				for _, err := range []error{err, afterPrompt} {
					if api.ExitCode(err) != api.CodeUnsafe || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), why) {
						t.Errorf("%q, force %t: %v", row.relation, force, err)
					}
				}
				if d.commits.Load() > 0 {
					t.Errorf("%q, force %t: the configuration was changed", row.relation, force)
				}
			})
		}
	}
}
