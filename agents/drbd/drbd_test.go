package drbd

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"systole/resources"
)

// fake is DRBD in a directory: `state` is what the kernel says, and the programs are scripts that change
// it and write down how they were called. At the end of the test, the real drbdadm checks those calls (dryrun_test.go).
type fake struct {
	*testing.T
	dir   string
	agent *Agent
	score int
	whole int
	delay time.Duration

	attributes map[string]map[string]string // by node; the fake is a, and its peer b
	rollback   uint64
	peerServed time.Time     // see Config.LeftBehind
	timeout    time.Duration // of an operation
}

// The states, as DRBD 8.4 and 9 print them.
const (
	down     = "exists -\n"
	together = `exists resource name:r0 role:Secondary suspended:no
exists connection name:r0 peer-node-id:0 conn-name:peer connection:Connected role:Secondary
exists device name:r0 volume:0 minor:7 disk:UpToDate
exists peer-device name:r0 peer-node-id:0 conn-name:peer volume:0 replication:Established peer-disk:UpToDate resync-suspended:no
exists -
`
)

// with is the state where both sides are together, with other words in it.
func with(oldNew ...string) string { return strings.NewReplacer(oldNew...).Replace(together) }

const script = `#!/bin/sh
cd DIR
echo "${0##*/} $*" >> calls; echo "${0##*/} $*" >> all-calls
case "${0##*/} $1" in
"drbdsetup events2") cat state; [ "$2" = --now ] && exit; until [ -e news ]; do sleep 0.01; done; cat news; exec sleep 60 ;;
"drbdsetup primary") if [ -s refusals ]; then sed -i 1d refusals; echo "State change failed: (-1) Multiple primaries not allowed by config" >&2; exit 11; fi
	sed -i '1s/role:Secondary/role:Primary/' state; [ "$3" != --force ] || sed -i 's/ disk:Outdated/ disk:UpToDate/' state ;;
"drbdadm get-gi") cat gi ;;
"drbdadm sh-minor") sed -n 's/.* minor:\([0-9]*\).*/\1/p' up ;;
"drbdsetup secondary") if [ -s refusals ]; then sed -i 1d refusals; echo "State change failed: (-12) Device is held open by someone" >&2; exit 11; fi
	sed -i '1s/role:Primary/role:Secondary/' state ;;
"drbdsetup show") [ ! -e shown ] || cat shown ;;
"drbdadm adjust") cp up state ;;
"drbdsetup down") echo 'exists -' > state ;;
"drbdadm dump") [ "$2" = r0 ] || { echo "'$2' not defined in your config (for this host)." >&2; exit 1; } ;;
esac
`

func newFake(t *testing.T, state string) *fake {
	t.Helper()
	f := &fake{T: t, dir: t.TempDir(), attributes: map[string]map[string]string{"a": {}, "b": {}}, timeout: time.Minute}
	t.Cleanup(f.dryRunCalls)
	f.write("state", state)
	f.write("up", together)
	f.write("version", "version: 8.4.11 (api:1/proto:86-101)\n")
	for _, program := range []string{"drbdsetup", "drbdadm"} {
		f.write(program, strings.ReplaceAll(script, "DIR", f.dir))
	}
	f.agent = New(Config{
		Tools: Tools{Setup: filepath.Join(f.dir, "drbdsetup"), Adm: filepath.Join(f.dir, "drbdadm"), Kernel: filepath.Join(f.dir, "version"), root: f.dir},
		Score: func(_ context.Context, _ resources.Op, score int, delay time.Duration) error {
			f.score, f.delay = score, delay
			f.attributes["a"]["master-disk"] = strconv.Itoa(score)
			return nil
		},
		Attributes: func(context.Context, resources.Op) (map[string]map[string]string, error) { return f.attributes, nil },
		Attribute: func(_ context.Context, _ resources.Op, name, value string, _ time.Duration) error {
			f.attributes["a"][name] = value
			return nil
		},
		Rollback:   func() uint64 { return f.rollback },
		LeftBehind: func() (from, until time.Time) { return f.peerServed, f.peerServed },
		Whole: func(context.Context, resources.Op, string) error {
			f.whole++
			return nil
		},
	})
	return f
}

func (f *fake) write(name, text string) {
	f.Helper()
	if err := os.WriteFile(filepath.Join(f.dir, name), []byte(text), 0o755); err != nil {
		f.Fatal(err)
	}
}

func (f *fake) calls() string {
	text, _ := os.ReadFile(filepath.Join(f.dir, "calls"))
	return string(text)
}

// does runs an action, which must end with the code; params are NAME=VALUE.
func (f *fake) does(action resources.Action, code resources.Code, params ...string) resources.Result {
	f.Helper()
	r := f.execute(action, params)
	if r.Code != code {
		f.Fatalf("%s: code %d, want %d: %+v\n%s", action, r.Code, code, r, f.calls())
	}
	return r
}

// runs is like does, but also accepts the code with a warning.
func (f *fake) runs(action resources.Action, code resources.Code, params ...string) {
	f.Helper()
	if r := f.execute(action, params); r.Code.Plain() != code {
		f.Fatalf("%s: code %d, want %d: %+v\n%s", action, r.Code, code, r, f.calls())
	}
}

func (f *fake) execute(action resources.Action, params []string) resources.Result {
	op := resources.Op{Resource: "disk", Node: "a", Action: action, Interval: time.Second, Params: map[string]string{"drbd_resource": "r0", "wfc_timeout": "0"}}
	for _, p := range params {
		name, value, _ := strings.Cut(p, "=")
		op.Params[name] = value
	}
	ctx, cancel := context.WithTimeout(f.Context(), f.timeout)
	defer cancel()
	return f.agent.Execute(ctx, op)
}

func TestLife(t *testing.T) {
	f := newFake(t, down)
	f.does("monitor", resources.NotRunning)
	f.does("stop", resources.OK)
	f.does("promote", resources.NotRunning)
	f.does("start", resources.OK)
	f.does("start", resources.OK)
	f.does("monitor", resources.OK)
	f.does("promote", resources.OK)
	f.does("promote", resources.OK)
	f.does("monitor", resources.RunningPromoted)
	if f.score != 10000 {
		t.Errorf("promotion score %d", f.score)
	}
	f.does("demote", resources.OK)
	f.does("demote", resources.OK)
	f.does("monitor", resources.OK)
	f.does("promote", resources.OK)
	f.does("stop", resources.OK) // demotes first
	f.does("monitor", resources.NotRunning)
	if f.score != -1 {
		t.Errorf("promotion score of a stopped one: %d", f.score)
	}
	f.does("notify", resources.OK)
	f.does("validate-all", resources.OK)
	f.does("validate-all", resources.ErrInstalled, "drbd_resource=other") // it may be right on other nodes
	f.does("sing", resources.ErrUnimplemented)
	if calls := f.calls(); !strings.Contains(calls, "drbdsetup primary 7\n") || !strings.Contains(calls, "drbdsetup secondary 7\n") {
		t.Errorf("DRBD 8 wants the minor: %s", calls)
	}
}

// The side that was promoted reports that the mirror is whole, so that the other side may be promoted next; only if it is so.
func TestWholeIsReported(t *testing.T) {
	for state, want := range map[string]int{
		with("role:Secondary", "role:Primary"):                                                      2,
		with("role:Secondary", "role:Primary", "replication:Established", "replication:SyncSource"): 0,
		with("role:Secondary", "role:Primary", "peer-disk:UpToDate", "peer-disk:DUnknown"):          0,
	} {
		f := newFake(t, state)
		f.runs("monitor", resources.RunningPromoted)
		f.does("demote", resources.OK)
		f.runs("monitor", resources.OK)
		if f.whole != want {
			t.Errorf("told %d times, want %d, of\n%s", f.whole, want, state)
		}
	}
}

// Nothing is ever forced, and data that is not the newest is not even asked to be promoted.
func TestOldDataIsNotPromoted(t *testing.T) {
	const alone = "connection:Connected role:Secondary"
	for name, state := range map[string]string{
		"outdated":                  with("disk:UpToDate resync", "disk:DUnknown resync", " disk:UpToDate", " disk:Outdated", alone, "connection:Connecting role:Unknown", "Established", "Off"),
		"inconsistent":              with("disk:UpToDate resync", "disk:DUnknown resync", " disk:UpToDate", " disk:Inconsistent", alone, "connection:Connecting role:Unknown", "Established", "Off"),
		"diskless, nobody in reach": with("disk:UpToDate resync", "disk:DUnknown resync", " disk:UpToDate", " disk:Diskless", alone, "connection:StandAlone role:Unknown", "Established", "Off"),
	} {
		t.Run(name, func(t *testing.T) {
			f := newFake(t, state)
			f.does("promote", resources.ErrGeneric)
			if calls := f.calls(); strings.Contains(calls, "primary") {
				t.Errorf("it was tried: %s", calls)
			}
			f.does("monitor", resources.Degraded)
			if f.score != -1 {
				t.Errorf("promotion score %d", f.score)
			}
		})
	}
	f := newFake(t, lost)
	f.write("refusals", "1\n")
	f.does("promote", resources.ErrGeneric) // the handler's refusal stands
	if calls := f.calls(); strings.Contains(calls, "--force") || strings.Contains(calls, "overwrite") || strings.Count(calls, "primary") != 1 {
		t.Errorf("calls: %s", calls)
	}
}

// While DRBD believes that the other side is promoted it refuses; it learns better by its pings.
func TestPromoteWaitsForTheOtherSide(t *testing.T) {
	state := with("connection:Connected role:Secondary", "connection:Connected role:Primary")
	f := newFake(t, state)
	f.write("refusals", "1\n2\n")
	f.does("promote", resources.OK)
	f = newFake(t, state)
	f.write("refusals", "1\n2\n")
	f.does("promote", resources.ErrGeneric, "fail_promote_early_if_peer_primary=true")
}

// DRBD 9 refuses while a program on the peer has the device open.
func TestPromoteWaitsForAReader(t *testing.T) {
	f := newFake(t, together)
	f.write("refusals", "1\n2\n")
	f.does("promote", resources.OK)
}

// What was unmounted a moment ago may still be held open.
func TestDemoteWaitsForUsers(t *testing.T) {
	f := newFake(t, with("name:r0 role:Secondary", "name:r0 role:Primary"))
	f.write("refusals", "1\n2\n")
	f.does("demote", resources.OK)
	f.does("monitor", resources.OK)
}

func TestScores(t *testing.T) {
	unseen := []string{"disk:UpToDate resync", "disk:DUnknown resync", "connection:Connected role:Secondary", "connection:Connecting role:Unknown", "Established", "Off"}
	for _, c := range []struct {
		state  string
		params string
		want   int
	}{
		{together, "", 10000},
		{with(unseen...), "", 1000},
		{with(append(unseen, "name:r0 role:Secondary", "name:r0 role:Primary")...), "", 10000},
		{with(append([]string{" disk:UpToDate", " disk:Consistent"}, unseen...)...), "", -1},
		{with(append([]string{" disk:UpToDate", " disk:Consistent"}, unseen...)...), "adjust_master_score=5 10 1000 10000", 5},
		{with(" disk:UpToDate", " disk:Inconsistent", "Established", "SyncTarget"), "", 10},
		{with("connection:Connected role:Secondary", "connection:Connected role:Primary"), "", 10000},
		{with("connection:Connected role:Secondary", "connection:Connected role:Primary"), "remove_master_score_if_peer_primary=true", -1},
	} {
		f := newFake(t, c.state)
		params := []string{}
		if c.params != "" {
			params = append(params, c.params)
		}
		f.agent.Execute(t.Context(), resources.Op{})
		f.runs("monitor", map[bool]resources.Code{false: resources.OK, true: resources.RunningPromoted}[strings.Contains(c.state, "name:r0 role:Primary")], params...)
		if f.score != c.want {
			t.Errorf("score %d, want %d with %q in\n%s", f.score, c.want, c.params, c.state)
		}
	}
}

// The score of a side that has just lost the other waits, so that the cluster can promote it in peace;
// at a start nothing is known of it yet, old data loses its score at once, and a higher score never waits.
func TestScoresThatWait(t *testing.T) {
	f := newFake(t, lost)
	f.write("up", lost)
	for _, c := range []struct {
		action resources.Action
		state  string
		waits  bool
	}{{"start", lost, false}, {"monitor", together, false}, {"monitor", lost, true},
		{"monitor", strings.ReplaceAll(lost, " disk:UpToDate", " disk:Consistent"), false}, {"monitor", lost, false}, {"promote", lost, false},
		{"monitor", strings.ReplaceAll(lost, " disk:UpToDate", " disk:Outdated"), false}, {"stop", together, true}} {
		f.write("state", c.state)
		f.runs(c.action, resources.OK)
		if (f.delay > 0) != c.waits {
			t.Errorf("%s: the score %d waits %v in\n%s", c.action, f.score, f.delay, c.state)
		}
	}
}

func TestStopOutdatesOnlyBesideAPrimary(t *testing.T) {
	for state, outdates := range map[string]bool{standby: true, together: false, lost: false} {
		f := newFake(t, state)
		if f.does("stop", resources.OK, "stop_outdates_secondary=true"); f.called("outdate r0") != outdates {
			t.Errorf("want outdating %t in\n%s", outdates, state)
		}
	}
}

func TestWrongParameters(t *testing.T) {
	f := newFake(t, together)
	for _, p := range []string{"drbd_resource=", "drbd_resource=--all", "adjust_master_score=1 2 3", "adjust_master_score=4 3 2 1", "adjust_master_score=a b c d", "connect_only_after_promote=true"} {
		f.does("start", resources.ErrConfigured, p)
	}
	f.does("start", resources.ErrInstalled, "require_drbd_module_version_ge=9.0.16")
	f.does("start", resources.ErrInstalled, "require_drbd_module_version_lt=8.4.11")
	f.does("start", resources.OK, "require_drbd_module_version_ge=8.4.11", "require_drbd_module_version_lt=")
	if calls := f.calls(); strings.Contains(calls, "--all") {
		t.Errorf("calls: %s", calls)
	}
}

// An answer that was cut off says nothing: it is an error, never "stopped".
func TestHalfAnAnswer(t *testing.T) {
	f := newFake(t, "")
	f.does("monitor", resources.ErrGeneric)
	f.does("stop", resources.ErrGeneric)
	f.write("state", strings.TrimSuffix(together, "exists -\n"))
	f.does("monitor", resources.ErrGeneric)
}

// Without DRBD in the kernel nothing runs, and nothing is asked.
func TestWithoutKernel(t *testing.T) {
	f := newFake(t, together)
	os.Remove(filepath.Join(f.dir, "version"))
	f.does("monitor", resources.NotRunning)
	f.does("stop", resources.OK)
	if calls := f.calls(); calls != "" {
		t.Errorf("calls: %s", calls)
	}
}

// A change is noticed at once, and what changed before the watch began is in the score.
func TestWatch(t *testing.T) {
	f := newFake(t, together)
	op := resources.Op{Resource: "disk", Action: "monitor", Params: map[string]string{"drbd_resource": "r0"}}
	noticed := make(chan bool, 1)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	go func() { noticed <- f.agent.Watch(ctx, op) }()
	f.write("news", "call helper name:r0\nchange connection name:r0 connection:NetworkFailure\n")
	if !<-noticed || f.score != 10000 {
		t.Errorf("the change was not noticed, or the score is %d", f.score)
	}
	f.write("drbdsetup", "#!/bin/sh\nexit 1\n")
	ctx, cancel = context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if f.agent.Watch(ctx, op) || ctx.Err() == nil {
		t.Error("a watch without the program cries wolf, or ends")
	}
}

// The other side may catch up between two watches. Nothing changes any more then, and until the next monitor nobody could be
// promoted if this machine died.
func TestWholeBeforeTheWatch(t *testing.T) {
	for state, want := range map[string]int{
		with("name:r0 role:Secondary", "name:r0 role:Primary"):                                                      1,
		with("name:r0 role:Secondary", "name:r0 role:Primary", "replication:Established", "replication:SyncSource"): 0,
		together: 0,
	} {
		f := newFake(t, state)
		f.write("news", "change connection name:r0 connection:NetworkFailure\n")
		f.agent.Watch(t.Context(), resources.Op{Resource: "disk", Action: "monitor", Interval: time.Second, Params: map[string]string{"drbd_resource": "r0"}})
		if f.whole != want {
			t.Errorf("told %d times, want %d, of\n%s", f.whole, want, state)
		}
	}
}

// A node that has lost the cluster can set no score, and must stop anyway.
func TestNobodyListens(t *testing.T) {
	f := newFake(t, together)
	f.agent.cfg.Score = func(ctx context.Context, _ resources.Op, _ int, _ time.Duration) error {
		<-ctx.Done()
		return ctx.Err()
	}
	f.does("monitor", resources.OK)
	f.does("promote", resources.OK)
	f.does("stop", resources.OK)
	f.does("monitor", resources.NotRunning)
}
