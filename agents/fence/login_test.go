package fence

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"systole/resources"
)

const refusal = "ERROR: Unable to connect/login to fencing device"

func TestDevicesShareALogin(t *testing.T) {
	a, input := device(t, true, `echo "$input" | grep -q password=right || { echo `+refusal+`; exit 1; }`)
	logins := func() int { return strings.Count(strings.Join(input(), " "), "action=") }
	params := func(plug, password string) map[string]string {
		return map[string]string{"ip": "x", "username": "u", "password": password, "plug": plug}
	}
	start := func(plug, password string) resources.Result {
		return a.Execute(t.Context(), resources.Op{Resource: plug, Action: resources.ActionStart, Params: params(plug, password)})
	}
	var all sync.WaitGroup
	for _, plug := range []string{"a", "b", "c"} {
		all.Go(func() {
			if res := start(plug, "wrong"); !strings.Contains(res.Reason, "Unable to connect") {
				t.Errorf("%s: %+v", plug, res)
			}
		})
	}
	all.Wait()
	if n := logins(); n != 2 {
		t.Errorf("%d failed logins", n)
	}
	a.Use(t.Context(), Call{Params: params("a", "wrong"), Action: "off", Target: "a", Check: Fencing})
	if logins() != 1 {
		t.Error("a fencing was held back")
	}
	if res := start("a", "right"); res.Code != resources.OK {
		t.Errorf("with the corrected password: %+v", res)
	}
}

func TestLoginsInAnHour(t *testing.T) {
	for _, c := range []struct {
		check       Check
		output      string
		nodes, want int
	}{
		{Routine, refusal, 2, 7},
		{Asked, refusal, 2, 36},
		{Asked, refusal, 3, 18},
		{Polling, refusal, 2, 18},
		{Fencing, "Timed out waiting to power OFF", 2, 360},
		{Routine, "Connection refused", 2, 360},
		{Routine, "plug is not available", 2, 360},
	} {
		synctest.Test(t, func(t *testing.T) {
			a := &Agent{cfg: Config{Nodes: new(func() int { return c.nodes })}}
			meta := &resources.Metadata{Actions: []resources.ActionSpec{{Name: "list"}}}
			logins := 0
			for range 360 {
				a.rateLimited(t.Context(), meta, Call{Params: map[string]string{"password": "p"}, Action: "status", Check: c.check}, func() resources.Result {
					logins++
					return resources.Result{Code: resources.ErrGeneric, Output: c.output}
				})
				time.Sleep(10 * time.Second)
			}
			if logins != c.want {
				t.Errorf("%+v: %d logins", c, logins)
			}
		})
	}
}

func TestFencingLocksNoAccount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var a Agent
		var logins []time.Time
		for range 1200 {
			for _, check := range []Check{Polling, Routine, Fencing} {
				a.rateLimited(t.Context(), &resources.Metadata{}, Call{Params: map[string]string{"password": "p"}, Check: check}, func() resources.Result {
					logins = append(logins, time.Now())
					return resources.Result{Code: resources.ErrGeneric, Output: refusal}
				})
			}
			time.Sleep(time.Second)
		}
		if len(logins) < 20 {
			t.Fatalf("only %d tries in 20 minutes", len(logins))
		}
		for i, fifth := range logins[4:] {
			if span := fifth.Sub(logins[i]); span <= 3*time.Minute {
				t.Fatalf("five failed logins within %s", span)
			}
		}
	})
}

func TestCancelledAgentCannotAct(t *testing.T) {
	a, _ := device(t, true, `trap 'echo acted' TERM; sleep 20 & wait`)
	if _, err := a.MetaData(t.Context()); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	if res := a.Use(ctx, Call{Action: "off", Target: "a"}); res.Status != resources.StatusTimeout || res.Output != "" {
		t.Errorf("%+v", res)
	}
}
