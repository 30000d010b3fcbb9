package monitor

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/clipperhouse/displaywidth"
	"github.com/cockroachdb/datadriven"

	"systole/agents/ipvs/control"
	"systole/agents/ipvs/director"
	"systole/crm/api"
	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/control/forecast"
	"systole/crm/planning/status"
	"systole/crm/service/lvs"
	"systole/crm/service/lvs/directorstate"
	"systole/crm/view/display"
	"systole/crm/view/health"
	"systole/crm/view/verdict"
)

var start = time.Date(2026, 11, 20, 8, 0, 0, 0, time.UTC)

// facts are those of a CIB of package display, changed by pairs of old and new text.
func facts(t *testing.T, name string, changes ...string) *Snapshot {
	t.Helper()
	src, err := os.ReadFile("../../../view/display/testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	root, err := cib.Parse([]byte(strings.NewReplacer(changes...).Replace(string(src))))
	if err != nil {
		t.Fatal(err)
	}
	v := display.View{Status: status.Unpack(root, start), Updated: start}
	problems := health.Find(health.Facts{Status: v.Status, Now: start})
	return &Snapshot{Board: v.Board(), Headline: verdict.Of(forecast.Forecast{}).Headline(v.Status), Verdict: verdict.Of(forecast.Forecast{Problems: problems}), Status: api.Status{Cluster: "prod", Node: "beta", Transition: api.TransitionStatus{State: api.TransitionIdle}}, Weights: lvs.Weights(root, start)}
}

// play changes facts in the ways that the golden screens name.
var play = map[string]func(*Snapshot){
	"busy": func(f *Snapshot) {
		f.Status.Transition = api.TransitionStatus{State: api.TransitionRunning, Waiting: []string{"proof that delta is silent"},
			Awaited: []api.Awaited{{Node: "alpha", Resource: "nginx", Task: "start", Since: start.Add(-3 * time.Second), Until: start.Add(17 * time.Second)}}}
	},
	"calm": func(f *Snapshot) { f.Verdict = verdict.Of(forecast.Forecast{}) },
	"no quorum": func(f *Snapshot) {
		f.Problems = []problem.Problem{{Kind: problem.NoQuorum, Severity: problem.Critical, Handling: problem.NeedsPerson, Since: start.Add(-time.Minute), Resources: []string{"vip", "lazy"},
			Nodes: []string{"beta", "alpha"}, Summary: "Node beta has no quorum", Cause: "There is no majority, because alpha and delta do not answer.", Remedy: "Bring back a majority of the nodes."}}
	},
	"failed stop": func(f *Snapshot) {
		f.Board.Nodes[0].Clean = false
		f.Board.Fencing = []display.Fencing{{Target: "delta", State: "failed", Reason: "long settled", Completed: start.Add(-15 * time.Minute)}}
		f.Problems = []problem.Problem{{Kind: problem.Unfenced, Subject: "alpha", Severity: problem.Critical, Handling: problem.NeedsPerson, Resources: []string{"vip"},
			Summary: "Node alpha cannot be fenced", Cause: strings.Repeat("The cause is long. ", 40), Remedy: `Make sure that alpha is off and run "stonith_admin --confirm alpha".`}}
	},
	"events": func(f *Snapshot) {
		f.Events = []api.HistoryEvent{{Time: start.Add(-time.Minute), Text: "vip started on alpha"}, {Time: start, Warning: true, Text: "Node delta is lost: nothing is heard of it"}}
	},
	"a director": func(f *Snapshot) { f.Board.Resources[0].Agent = "ocf:systole:ipvs" },
	"odd names": func(f *Snapshot) {
		f.Board.Resources[0].ID = "vip\x1b[31m\u202eevil\x07"
		f.Board.Nodes[0].Name = "a-node-with-a-very-long-name-01\x1b]0;x\x07"
		f.Board.Failures[0].Reason = "two\nlines\x1b[2J and 日本語"
		f.Problems = []problem.Problem{{Severity: problem.Warning, Summary: f.Board.Resources[0].ID, Cause: f.Board.Failures[0].Reason}, {Severity: problem.Warning, Summary: f.Board.Nodes[0].Name}}
		for i := range f.Board.Resources[0].Instances {
			f.Board.Resources[0].Instances[i].Node = f.Board.Nodes[0].Name
		}
	},
	"many": func(f *Snapshot) {
		f.Board.Resources = nil
		for i := range 100 {
			f.Board.Resources = append(f.Board.Resources, display.ResourceState{ID: fmt.Sprintf("resource-%02d", i), Kind: "primitive", Managed: true,
				Instances: []display.InstanceState{{ID: "r", Node: f.Board.Nodes[i%2].Name, Role: "Started"}}})
		}
	},
}

// directorReplies holds the replies of directors; any text may be somebody's.
var directorReplies = map[string]DirectorsPolled{
	"two": {Nodes: []directorstate.Node{
		{Node: "beta", Directors: []control.Status{{Resource: "lvs", Role: control.Standby, Services: []director.Virtual{{Servers: []director.Server{{State: director.StateDown}}}}}}},
		{Node: "alpha", Directors: []control.Status{{Resource: "lvs", Role: control.Active, Services: []director.Virtual{{
			Service: "tcp 192.0.2.10:80", Scheduler: "wrr", Quorum: true, Alive: 10, Needed: 1,
			Servers: []director.Server{
				{Server: "10.0.0.11:80", Node: "web-1", State: director.StateUp, Weight: 10, Configured: 10, InTable: true, Active: 7},
				{Server: "10.0.0.12:80", Node: "web-2", State: director.StateDown, Configured: 10, Reason: "answers 500\x1b[2J"},
			}}}}}, Silent: []directorstate.SilentDirector{{Resource: "old", Why: "its process does not run"}}},
		{Node: "box-1", Error: "it does not answer"}, {Node: "delta", Error: "another release"},
	}},
	"nothing": {Why: "the directors were not asked: no permission"},
}

// TestScreens plays what happens, and compares the screens. The commands are:
//
//	cluster CIB [play=(NAME,…)]   the cluster answers
//	directors NAME                they answer, as in directorReplies
//	away MESSAGE                  it does not
//	wait DURATION                 time passes
//	key KEY…                      keys are pressed; what is asked for is printed
//	answer [failed]               the last request is answered with the text
//	screen WIDTH HEIGHT
func TestScreens(t *testing.T) {
	zone := time.Local
	time.Local = time.UTC
	defer func() { time.Local = zone }()
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		now := start
		m, _ := Model{}.Update(Tick(now))
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			var effects []Effect
			switch d.Cmd {
			case "cluster":
				f := facts(t, d.CmdArgs[0].Key)
				for _, a := range d.CmdArgs[1:] {
					for _, name := range a.Vals {
						play[strings.ReplaceAll(name, "_", " ")](f)
					}
				}
				m, effects = m.Update(Polled{f, now})
			case "directors":
				m, effects = m.Update(directorReplies[d.CmdArgs[0].Key])
			case "away":
				m, effects = m.Update(PollFailed{strings.TrimSpace(d.Input), now})
			case "wait":
				by, err := time.ParseDuration(d.CmdArgs[0].Key)
				if err != nil {
					t.Fatal(err)
				}
				now = now.Add(by)
				m, effects = m.Update(Tick(now))
			case "key":
				for _, k := range d.CmdArgs {
					var more []Effect
					m, more = m.Update(Key(k.Key))
					effects = append(effects, more...)
				}
			case "answer":
				m, effects = m.Update(Answer{Number: m.lastRequest, Text: d.Input, Failed: len(d.CmdArgs) > 0})
			case "screen":
				width, _ := strconv.Atoi(d.CmdArgs[0].Key)
				height, _ := strconv.Atoi(d.CmdArgs[1].Key)
				return screen(t, m, width, height)
			default:
				t.Fatalf("%s is not a command", d.Cmd)
			}
			var out strings.Builder
			for _, e := range effects {
				fmt.Fprintf(&out, "%+v\n", e)
			}
			return out.String()
		})
	})
}

// screen is the text of a screen, which must fit.
func screen(t *testing.T, m Model, width, height int) string {
	t.Helper()
	lines := m.View(width, height)
	if len(lines) > height {
		t.Errorf("%d lines on a screen of %d", len(lines), height)
	}
	var out strings.Builder
	for _, l := range lines {
		text := l.String()
		if w := displaywidth.String(text); w > width {
			t.Errorf("a line is %d wide on a screen of %d: %s", w, width, text)
		}
		if strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r == 0x7f || r >= 0x80 && r < 0xa0 || r == 0x202e }) {
			t.Errorf("a control character reaches the terminal: %q", text)
		}
		out.WriteString("|" + text + "\n")
	}
	return out.String()
}

// Anyone who reads a page while an action is under way learns after that it failed.
func TestFailureBehindAPage(t *testing.T) {
	m, _ := Model{}.Update(Polled{facts(t, "mixed.xml"), start})
	m, _ = m.Update(Key("c"))
	m, _ = m.Update(Answer{Number: m.lastRequest})
	m, effects := m.Update(Key("y"))
	m, _ = m.Update(Key("v"))
	m, _ = m.Update(Answer{Number: effects[0].Number, Text: "no quorum", Failed: true})
	m, _ = m.Update(Key("q"))
	if got := screen(t, m, 80, 24); !strings.Contains(got, "NOT done: no quorum") {
		t.Error(got)
	}
}

func TestPairIsShown(t *testing.T) {
	f := facts(t, "well.xml")
	f.Failover = "ready, to b"
	f.Status.Pair = &api.PairStatus{State: "together", Sentence: strings.Repeat("This sentence fills most of a line of the screen. ", 4) + "The end."}
	m, _ := Model{}.Update(Polled{f, start})
	if got := screen(t, m, 80, 24); !strings.Contains(got, "Pair: together") || !strings.Contains(got, "Failover: ready, to b") || strings.Contains(got, "The end.") {
		t.Error(got)
	}
}

// However much is wrong, the screen fits, and has the worst problem and the keys.
func TestProblemsOnSmallScreens(t *testing.T) {
	f := facts(t, "mixed.xml")
	play["failed stop"](f)
	for range 5 {
		for _, keys := range [][]Key{nil, {"!"}, {"c"}, {"/", "x"}} {
			m, _ := Model{}.Update(Polled{f, start})
			for _, k := range keys {
				m, _ = m.Update(k)
			}
			away, _ := m.Update(PollFailed{strings.Repeat("no answer ", 20), start})
			for height := minHeight; height < 30; height++ {
				for _, width := range []int{minWidth, 80} {
					if got := screen(t, m, width, height) + screen(t, away, width, height); strings.Count(got, "CRITICAL: Node alpha") < 2 {
						t.Errorf("keys %v, %d x %d:\n%s", keys, width, height, got)
					}
				}
			}
		}
		f.Problems = append(f.Problems, f.Problems[0])
	}
}
