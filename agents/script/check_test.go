package script

import (
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"systole/agents/support/check"
	"systole/resources"
)

// checked is a web server, and the agent that asks it.
type checked struct {
	*testing.T
	agent  *Checker
	node   node
	server *httptest.Server
	status *atomic.Int32 // 0 for silence
	params map[string]string
}

func newChecked(t *testing.T, primary string) checked {
	k := checked{T: t, node: newNode(t), status: new(atomic.Int32)}
	k.agent = NewChecker(k.node.cfg)
	k.server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if status := k.status.Load(); status != 0 {
			w.WriteHeader(int(status))
			return
		}
		<-r.Context().Done()
	}))
	t.Cleanup(k.server.Close)
	k.params = map[string]string{
		"check": "/role timeout=1s", "check_address": k.server.Listener.Addr().String(),
		"attribute": "x", "primary": primary,
	}
	return k
}

func (k checked) after(status int32, action resources.Action, code resources.Code, want resources.Standing) string {
	k.Helper()
	k.status.Store(status)
	op := resources.Op{Resource: "c", Action: action, Interval: time.Second, Params: k.params}
	res := k.agent.Execute(k.Context(), op)
	if got := k.node.attributes["x"]; res.Code != code || got != string(want) {
		k.Fatalf("%s with status %d: %+v and x=%q, want code %d and %q", action, status, res, got, code, want)
	}
	return res.Reason
}

func TestOrdinaryCheckDistinguishesSilenceFromFailure(t *testing.T) {
	t.Parallel()
	k := newChecked(t, "false")
	k.after(200, "monitor", resources.NotRunning, "")
	k.after(200, "start", resources.OK, resources.Passing)
	k.after(0, "monitor", resources.OK, resources.Passing)
	k.after(0, "monitor", resources.Degraded, resources.Silent)
	k.after(503, "monitor", resources.Degraded, resources.Silent)
	if reason := k.after(503, "monitor", resources.Degraded, resources.Failing); !strings.Contains(reason, "503") {
		t.Errorf("the reason %q lacks the answer", reason)
	}
	k.after(200, "monitor", resources.Degraded, resources.Failing)
	k.after(200, "monitor", resources.OK, resources.Passing)
	k.after(200, "stop", resources.OK, "")
	k.server.Close()
	k.after(200, "start", resources.OK, resources.Failing)
}

func TestPrimaryCheckTurnsAtOnceAndNeverWarns(t *testing.T) {
	t.Parallel()
	k := newChecked(t, "true")
	k.after(503, "start", resources.OK, resources.Failing)
	k.after(200, "monitor", resources.OK, resources.Passing)
	k.after(503, "monitor", resources.OK, resources.Failing)
	k.after(200, "monitor", resources.OK, resources.Passing)
	k.after(0, "monitor", resources.OK, resources.Failing)

	k.agent = NewChecker(k.node.cfg) // the daemon has restarted, and the cluster has forgotten the attribute
	clear(k.node.attributes)
	k.after(200, "monitor", resources.OK, resources.Passing)
}

func TestWrongParametersOfACheck(t *testing.T) {
	for name, value := range map[string]string{"check": "htp", "check_address": "db:5432", "attribute": ""} {
		k := newChecked(t, "false")
		k.params[name] = value
		if reason := k.after(200, "start", resources.ErrConfigured, ""); !strings.Contains(reason, name) {
			t.Errorf("the reason %q does not name %s", reason, name)
		}
	}
}

func TestTally(t *testing.T) {
	letters := map[rune]resources.Standing{'p': resources.Passing, 'f': resources.Failing, 's': resources.Silent}
	for answers, want := range map[string]resources.Standing{
		"s": resources.Silent, "pfpfp": resources.Passing, "psf": resources.Failing, "pssssss": resources.Silent,
		"fssss": resources.Failing, "fpsp": resources.Failing, "ssfsfs": resources.Silent, "spp": resources.Passing,
	} {
		var got tally
		for _, letter := range answers {
			got = got.after(letters[letter], errors.New("an answer"), check.Timing{Rise: 2, Fall: 2})
		}
		if got.status != want {
			t.Errorf("after %s: %s, want %s", answers, got.status, want)
		}
	}
}

func TestLogHasNoSecrets(t *testing.T) {
	var log strings.Builder
	cfg := newNode(t).cfg
	cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
	cfg.Hide = func(op resources.Op, text string) string { return strings.ReplaceAll(text, op.Resource, "(hidden)") }
	op := resources.Op{Resource: "Zq7x", Instance: "a", Action: resources.ActionStart, Params: map[string]string{
		"attribute": "x", "check": "script path=/bin/ls arg=/Zq7x",
	}}
	NewChecker(cfg).Execute(t.Context(), op)
	_ = cfg.hook(t.Context(), op, "/bin/ls /Zq7x") // it fails
	if got := log.String(); strings.Contains(got, "Zq7x") || strings.Count(got, "(hidden)") != 2 {
		t.Errorf("the log has:\n%s", got)
	}
}
