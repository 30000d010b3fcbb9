package standby

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/consensus/wake"
	"systole/crm/readiness"
	"systole/crm/service/rpc/rpctest"
	"systole/resources"
)

const webRunsOnA = `<cib admin_epoch="0" epoch="1" num_updates="0" have-quorum="1"><configuration><crm_config/>
<nodes><node id="1" uname="a"/><node id="2" uname="b"/></nodes>
<resources><primitive id="web" class="ocf" provider="other" type="web"/></resources><constraints/></configuration><status>
<node_state id="1" uname="a" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="1"><lrm_resources>
<lrm_resource id="web" class="ocf" provider="other" type="web">
<lrm_rsc_op id="web_last_0" operation="start" call-id="1" rc-code="0" op-status="0" interval="0" transition-key="1:1:0:x"/>
</lrm_resource></lrm_resources></lrm></node_state>
<node_state id="2" uname="b" in_ccm="true" crmd="online" join="member" expected="member"/></status></cib>`

// machine is the node b, and the agent of web there. Its real operations take two seconds.
type machine struct {
	*Checker
	t                 *testing.T
	code, validations atomic.Int32
	hangs, stubborn   atomic.Bool
	hangsOnA          atomic.Bool
	webIsSlow         atomic.Bool
	doc               atomic.Pointer[cib.CIB]
	codeOnA           atomic.Int32
	running           atomic.Int32
	// mount is set while a validation would hang in a file system, where no context ends it.
	mount atomic.Pointer[chan struct{}]
}

func (m *machine) MetaData(context.Context) ([]byte, error) {
	return (&resources.Metadata{Name: "web", Version: "1", API: "1.1", Actions: []resources.ActionSpec{{Name: "start"}}}).XML(), nil
}

func (m *machine) Execute(ctx context.Context, op resources.Op) resources.Result {
	if m.running.Add(1) > 1 && !m.stubborn.Load() {
		m.t.Errorf("%s runs beside another operation", op.Action)
	}
	defer m.running.Add(-1)
	if op.Action != resources.ActionValidateAll {
		time.Sleep(2 * time.Second)
		return resources.Result{}
	}
	if op.Node == "a" {
		if m.hangsOnA.Load() {
			<-ctx.Done()
		}
		return resources.Result{Code: resources.Code(m.codeOnA.Load())}
	}
	m.validations.Add(1)
	if mount := m.mount.Load(); mount != nil {
		<-*mount
	}
	if m.hangs.Load() {
		<-ctx.Done()
	}
	if m.webIsSlow.Load() && op.Resource == "web" {
		wake.Sleep(ctx, slowValidation)
	}
	if m.stubborn.Load() {
		time.Sleep(500 * time.Millisecond)
	}
	return resources.Result{Code: resources.Code(m.code.Load())}
}

// RoundTrip answers as the node a.
func (m *machine) RoundTrip(r *http.Request) (*http.Response, error) {
	cfg := m.cfg
	cfg.Node, cfg.Gate = r.URL.Host, &Gate{}
	w := httptest.NewRecorder()
	mux := http.NewServeMux()
	mux.Handle(controlRoute.Path, rpctest.Handler(New(cfg).Mount))
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "null") }) // the peer needs and uses nothing
	mux.ServeHTTP(w, r)
	return w.Result(), nil
}

func onStandby(t *testing.T, announced []problem.Problem, story func(*machine)) {
	doc, err := cib.ParseCIB([]byte(webRunsOnA))
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		m := &machine{t: t}
		m.doc.Store(doc)
		m.Checker = New(Config{Node: "b", CIB: m.doc.Load, HasLease: func() bool { return true }, Gate: &Gate{},
			Changed: func() <-chan struct{} { return nil },
			CatchUp: func(context.Context) {},
			Peers:   &http.Client{Transport: m}, FullRunDir: func() []problem.Problem { return nil },
			Announced: func() []problem.Problem { return announced }, Native: func(resources.AgentID) bool { return false },
			Lookup: func(resources.AgentID) (resources.Agent, error) { return m, nil }, Log: slog.New(slog.NewTextHandler(t.Output(), nil))})
		ctx, cancel := context.WithCancel(t.Context())
		go func() {
			defer cancel()
			time.Sleep(tick / 2) // between the rounds
			story(m)
		}()
		m.Run(ctx)
	})
}

// after lets the agent answer with a code for some time, and then counts the problems.
func (m *machine) after(d time.Duration, code resources.Code, want int) {
	m.t.Helper()
	m.code.Store(int32(code))
	time.Sleep(d)
	if got := m.Problems(); len(got) != want {
		m.t.Errorf("after %v with code %d: got %v, want %d problems", d, code, got, want)
	}
}

func TestOpensAndCloses(t *testing.T) {
	onStandby(t, nil, func(m *machine) {
		m.after(tick+time.Hour, resources.OK, 0)
		if got := m.validations.Load(); got != 21 {
			t.Errorf("%d validations in an idle hour, want 21", got)
		}
		m.after(checkInterval+confirmAfter/2, resources.ErrInstalled, 0)
		m.after(confirmAfter/2, resources.ErrInstalled, 1)
		m.after(recheckInterval, resources.OK, 0)
		m.after(time.Hour, resources.ErrArgs, 0) // its metadata has no validate-all
	})
}

func TestAgentThatAlwaysComplains(t *testing.T) {
	onStandby(t, nil, func(m *machine) {
		m.codeOnA.Store(int32(resources.ErrConfigured))
		m.after(time.Hour, resources.ErrConfigured, 0)
		m.codeOnA.Store(int32(resources.OK))
		m.after(5*time.Minute, resources.ErrConfigured, 1)
	})
}

func TestNoAnswerChangesNothing(t *testing.T) {
	earlier := []problem.Problem{{Kind: problem.NotReady, Subject: "web", SeenBy: "b"}, {Kind: problem.NotReady, Subject: "web", SeenBy: "c"}}
	onStandby(t, earlier, func(m *machine) {
		m.after(0, resources.ErrInstalled, 1)
		m.after(tick, resources.ErrInstalled, 1)
		m.hangs.Store(true)
		m.after(time.Hour, resources.OK, 1)
		m.hangs.Store(false)
		m.after(checkInterval, resources.OK, 0)
		m.operate(readiness.ExpiresAfter / 2)
		m.after(0, resources.ErrInstalled, 0)
		m.operate(readiness.ExpiresAfter)
		if got := m.Problems(); len(got) != 1 || got[0].Kind != problem.Unchecked {
			t.Errorf("after a long time without a result: got %v", got)
		}
		m.after(2*confirmAfter, resources.OK, 0)
	})
}

// operate keeps the node busy with starts, while every validation would fail.
func (m *machine) operate(d time.Duration) {
	m.code.Store(int32(resources.ErrInstalled))
	agent, _ := m.cfg.Gate.Agents(m.cfg.Lookup)(resources.AgentID{})
	for end := time.Now().Add(d); time.Now().Before(end); {
		agent.Execute(m.t.Context(), resources.Op{Action: resources.ActionStart})
	}
}

// check is "crm health --check".
func (m *machine) check() []Report {
	m.cfg.Workers = func() []string { return []string{"b"} }
	return m.Everywhere(m.t.Context())
}

func TestBusyNodeLeavesAGap(t *testing.T) {
	onStandby(t, nil, func(m *machine) {
		if gaps := Gaps(m.check()); len(gaps) != 0 {
			t.Errorf("an idle node has the gaps %v", gaps)
		}
		var busy sync.WaitGroup
		defer busy.Wait()
		busy.Go(func() { m.operate(time.Minute) })
		synctest.Wait()
		if gaps := Gaps(m.check()); len(gaps) != 1 {
			t.Errorf("a busy node has the gaps %v, want one", gaps)
		}
	})
}

func TestHangIsAFaultOnlyIfItLasts(t *testing.T) {
	onStandby(t, nil, func(m *machine) {
		m.hangs.Store(true)
		if reports := m.check(); len(Gaps(reports)) != 1 || len(reports[0].Problems) != 0 {
			t.Errorf("got %+v, want a gap and no problem", reports)
		}
		m.after(2*confirmAfter, resources.OK, 1)
		m.hangs.Store(false)
		m.after(2*confirmAfter, resources.OK, 0)
		m.hangs.Store(true)
		m.hangsOnA.Store(true) // so it says nothing about the standby
		m.after(time.Hour, resources.OK, 0)
	})
}

func TestSlowValidationCountsWithItsLastResult(t *testing.T) {
	onStandby(t, nil, func(m *machine) {
		m.check()
		m.hangs.Store(true)
		ctx, cancel := context.WithTimeout(m.t.Context(), 5*time.Second)
		defer cancel()
		if reports := m.Everywhere(ctx); len(With(reports, readiness.Passed)) != 1 || len(Gaps(reports)) != 0 {
			t.Errorf("got %+v, want the last result", reports)
		}
	})
}

// slowValidation is long enough to outlast "crm health --check", and within the timeout of validate-all.
const slowValidation = 15 * time.Second

// addSecondResource adds "mail", which comes after web in the configuration and runs on a too.
func (m *machine) addSecondResource() {
	doubled := regexp.MustCompile(`(?s)<primitive .*?/>|<lrm_resource .*?</lrm_resource>`).ReplaceAllStringFunc(webRunsOnA, func(web string) string {
		return web + strings.ReplaceAll(web, `id="web`, `id="mail`)
	})
	doc, err := cib.ParseCIB([]byte(doubled))
	if err != nil {
		m.t.Error(err)
	}
	m.doc.Store(doc)
}

// checkInTime is "crm health --check" with its deadline.
func (m *machine) checkInTime() Report {
	ctx, cancel := context.WithTimeout(m.t.Context(), 7*time.Second)
	defer cancel()
	return m.Everywhere(ctx)[0]
}

func TestSlowValidationHidesNoOtherFault(t *testing.T) {
	onStandby(t, nil, func(m *machine) {
		m.addSecondResource()
		m.webIsSlow.Store(true)
		m.check()
		time.Sleep(time.Minute) // the first routine round ends
		m.code.Store(int32(resources.ErrInstalled))
		if got := m.checkInTime().Problems; len(got) != 1 || got[0].Subject != "mail" {
			t.Errorf("got %+v, want the fault of mail", got)
		}
	})
}

func TestOldResultIsNamed(t *testing.T) {
	onStandby(t, nil, func(m *machine) {
		m.addSecondResource()
		m.webIsSlow.Store(true)
		if old := m.check()[0].Old; old != nil {
			t.Errorf("a round that has ended has the old results %v", old)
		}
		time.Sleep(time.Minute) // the first routine round ends
		if old := m.checkInTime().Old; len(old) != 1 || old[0].Resource != "web" {
			t.Errorf("got the old results %v, want that of web", old)
		}
	})
}

func TestCheckWithoutItsTurnLeavesAGap(t *testing.T) {
	onStandby(t, nil, func(m *machine) {
		m.addSecondResource()
		m.check()
		time.Sleep(time.Minute) // the first routine round ends
		m.webIsSlow.Store(true)
		if gaps := Gaps([]Report{m.checkInTime()}); len(gaps) != 1 || gaps[0].Resource != "mail" {
			t.Errorf("got the gaps %v, want that of mail, which waits behind web", gaps)
		}
	})
}

func TestStalledCheckLeavesAGap(t *testing.T) {
	onStandby(t, nil, func(m *machine) {
		m.check()
		m.hangs.Store(true)
		ctx, cancel := context.WithTimeout(m.t.Context(), 4*time.Second)
		defer cancel()
		m.results.each(func(e *entry) { e.lastDuration = time.Millisecond })
		time.AfterFunc(time.Second, func() { m.results.each(func(e *entry) { e.watchdog.limitToFileReads() }) })
		if reports := m.Everywhere(ctx); len(Gaps(reports)) != 1 {
			t.Errorf("got %+v, want a gap", reports)
		}
	})
}

func TestCheckMeasuresRunDir(t *testing.T) {
	full := []problem.Problem{{Kind: problem.Machine, Subject: "run", SeenBy: "b"}}
	onStandby(t, nil, func(m *machine) {
		m.cfg.FullRunDir = func() []problem.Problem { return full }
		for _, announced := range [][]problem.Problem{nil, full} {
			if got := Update(announced, m.check()); len(got) != 1 {
				t.Errorf("with %v announced: got %v, want one problem", announced, got)
			}
		}
	})
}

func TestDeadMountIsAProblem(t *testing.T) {
	onStandby(t, nil, func(m *machine) {
		m.after(time.Minute, resources.OK, 0)
		mount := make(chan struct{})
		m.mount.Store(&mount)
		m.after(time.Hour, resources.OK, 1)
		if p := m.Problems(); len(p) != 1 || p[0].Kind != problem.Unchecked || m.validations.Load() != 2 {
			t.Errorf("got %v after %d validations, want an unfinished check that is not repeated", p, m.validations.Load())
		}
		if !m.cfg.Gate.whenQuietWithTimeout(m.t.Context(), noAgent, func(context.Context) {}) {
			t.Error("the check that hangs keeps out the others")
		}
		m.mount.Store(nil)
		close(mount)
		m.after(checkInterval, resources.OK, 0)
	})
}

func TestStartDoesNotWait(t *testing.T) {
	for stubborn, delay := range map[bool]time.Duration{false: 0, true: startDelay} {
		onStandby(t, nil, func(m *machine) {
			m.hangs.Store(true)
			m.stubborn.Store(stubborn)
			time.Sleep(tick)
			op := resources.Op{Action: resources.ActionStart, Agent: resources.AgentID{Class: "ocf", Provider: "other", Type: "web"}}
			agent, _ := m.cfg.Gate.Agents(m.cfg.Lookup)(op.Agent)
			began := time.Now()
			agent.Execute(m.t.Context(), op)
			if took := time.Since(began); took != 2*time.Second+delay || m.validations.Load() != 1 {
				t.Errorf("stubborn=%v: the start took %v, with %d validations", stubborn, took, m.validations.Load())
			}
		})
	}
}
