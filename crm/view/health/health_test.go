package health

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/consensus/command"
	"systole/crm/control/controller"
	"systole/crm/control/pair"
	"systole/crm/control/planner"
	"systole/crm/planning/simulate"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
	"systole/resources"
)

var now = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// TestFind runs the stories in testdata. The directives are
//
//	cluster                  nodes a, b and c with this configuration, at rest
//	configure                more configuration, not acted on yet
//	replace                  another configuration, not acted on yet
//	settle                   act on it; settle-later does so after a minute
//	inject                   one a line: fail a, down a, quorum false, op web_monitor_10000@a=7 REASON, pending web_start_0@a REASON, done web_stop_0@a=0,
//	                         forget a (its history), unproven a
//	find [node=a] [silent=(b,c)] [departed=(b,c)] [pair=STATE] [attempts=N] [given-up] [later] [failures=N] [fencings=N]
//	     [last-failed=(RESOURCE,ACTION,NODE)] [auxiliaries=(b,c)] [unled=(a,b)] [answering=(a,b)] [c-serves=(web,ip)]
//	     [ago=AGE-OF-DEPARTURE] [reason=TEXT] [year-earlier]
//	calm                     the headline and the services of a cluster without problems
func TestFind(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		var root *cib.Element
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			switch d.Cmd {
			case "cluster":
				root = settled(configured(t, threeNodes(t), d.Input))
			case "configure":
				root = configured(t, root, d.Input)
			case "replace":
				root = configured(t, root.WithChildren(threeNodes(t).Child("configuration"), root.Child("status")), d.Input)
			case "settle":
				root = settled(root)
			case "settle-later":
				rounds := planner.Settle(root, now.Add(time.Minute), 10)
				root = rounds[len(rounds)-1].CIB
			case "inject":
				for line := range strings.Lines(d.Input) {
					root = injected(t, root, strings.TrimSpace(line))
				}
			case "calm":
				s := status.Unpack(root, now)
				return HealthyHeadline(s) + "\n" + Services(s, "b", nil) + "\n"
			case "find":
				return listed(Find(facts(t, d, root)))
			default:
				d.Fatalf(t, "unknown directive %s", d.Cmd)
			}
			return ""
		})
	})
}

func facts(t *testing.T, d *datadriven.TestData, root *cib.Element) Facts {
	f, attempts, state := Facts{Now: now}, problem.Attempts{Reason: "the BMC does not answer", GivenUp: d.HasArg("given-up")}, ""
	d.MaybeScanArgs(t, "node", &f.Node)
	d.MaybeScanArgs(t, "silent", &f.Silent)
	d.MaybeScanArgs(t, "answering", &f.Answering)
	d.MaybeScanArgs(t, "departed", &f.Departed)
	d.MaybeScanArgs(t, "auxiliaries", &f.Auxiliaries)
	d.MaybeScanArgs(t, "unled", &f.PairWithoutDC)
	var served []string
	d.MaybeScanArgs(t, "c-serves", &served)
	f.Serving = map[string][]string{"c": served}
	if d.HasArg("failures") || d.HasArg("fencings") {
		var failures, fencings int
		d.MaybeScanArgs(t, "failures", &failures)
		d.MaybeScanArgs(t, "fencings", &fencings)
		f.Past = &Past{Failures: map[Site]int{{"service", "b"}: failures}, Fencings: map[string]int{"a": fencings}}
	}
	if d.HasArg("last-failed") {
		var words []string
		d.ScanArgs(t, "last-failed", &words)
		f.Past = &Past{LastFailed: map[Attempt]bool{{Site{words[0], words[2]}, resources.Action(words[1])}: true}}
	}
	if f.Departed != nil {
		ago := "0s"
		d.MaybeScanArgs(t, "ago", &ago)
		age, err := time.ParseDuration(ago)
		if err != nil {
			t.Fatal(err)
		}
		f.Past = &Past{Shutdowns: map[string]time.Time{}}
		for _, node := range f.Departed {
			f.Past.Shutdowns[node] = now.Add(-age)
		}
	}
	f.Starting = d.HasArg("starting")
	d.MaybeScanArgs(t, "reason", &attempts.Reason)
	d.MaybeScanArgs(t, "attempts", &attempts.Failures)
	if d.MaybeScanArgs(t, "pair", &state) {
		f.Pair = &pair.Report{Node: f.Node, Peer: "a", State: map[string]pair.State{"waiting": pair.Waiting, "alone": pair.Alone}[state], Facts: pair.Facts{Armed: true}}
		f.Pair.PeerAnswers = slices.Contains(f.Answering, "a")
	}
	if d.HasArg("later") {
		f.Now = now.Add(time.Minute)
	}
	if d.HasArg("year-earlier") {
		f.Now = now.AddDate(-1, 0, 0)
	}
	f.Fencings, f.Status = map[string]problem.Attempts{"a": attempts}, status.Unpack(root, f.Now)
	return f
}

func listed(all []problem.Problem) string {
	var b strings.Builder
	for _, p := range all {
		fmt.Fprintf(&b, "%s %s %s %v\n  %s\n", p.ID(), p.Severity, p.Handling, p.Resources, p)
		if p.Kind.Traits().Meaning == "" || p.Severity == problem.Critical && p.Kind.Traits().Worst != problem.Critical {
			b.WriteString("  THE TABLE OF KINDS DOES NOT ALLOW THIS\n")
		}
	}
	if len(all) == 0 {
		return "none\n"
	}
	return b.String()
}

func threeNodes(t *testing.T) *cib.Element {
	var states []*cib.Element
	for i, n := range []string{"a", "b", "c"} {
		id := strconv.Itoa(i + 1)
		states = append(states, cib.New("node_state", "id", id, "uname", n, "in_ccm", "true", "crmd", "online", "join", "member", "expected", "member").
			WithChildren(cib.New("lrm", "id", id).WithChildren(cib.New("lrm_resources"))))
	}
	root := configured(t, cib.Empty().Root().With("have-quorum", "1"), "property stonith-enabled=false\nnode 1: a\nnode 2: b\nnode 3: c")
	return root.WithChildren(root.Child("configuration"), cib.New("status").WithChildren(states...))
}

func configured(t *testing.T, root *cib.Element, text string) *cib.Element {
	t.Helper()
	d := clitext.NewDraft(root.Child("configuration"))
	if err := d.Load(text, clitext.LoadUpdate); err != nil {
		t.Fatal(err)
	}
	return root.WithChildren(d.Configuration(), root.Child("status"))
}

func settled(root *cib.Element) *cib.Element {
	rounds := planner.Settle(root, now, 10)
	return rounds[len(rounds)-1].CIB
}

func injected(t *testing.T, root *cib.Element, line string) *cib.Element {
	t.Helper()
	kind, value, _ := strings.Cut(line, " ")
	switch kind {
	case "op":
		return reported(t, root, value, resources.StatusDone)
	case "forget":
		return edited(t, root, command.Entry{Kind: command.KindCleanup, Cleanup: &command.Cleanup{Node: value}})
	case "unproven":
		lost := command.NodeUpdate{Node: value, Standing: command.Standing{Expected: true, Unproven: true}}
		return edited(t, root, lost.Entries(command.Entry{})...)
	case "pending":
		op, progress, _ := strings.Cut(value, " ")
		return reported(t, root, op+"=193 "+progress, resources.StatusPending)
	}
	kinds := map[string]simulate.ChangeKind{"done": simulate.Operation, "fail": simulate.NodeFail, "down": simulate.NodeDown, "quorum": simulate.Quorum}
	root, _, err := simulate.Inject(root, []simulate.Change{{Kind: kinds[kind], Value: value}}, now)
	if err != nil {
		t.Fatal(err)
	}
	return root
}

func edited(t *testing.T, root *cib.Element, entries ...command.Entry) *cib.Element {
	t.Helper()
	c, err := cib.FromRoot(root)
	for _, e := range entries {
		if err == nil {
			next, reply := command.Apply(c, e)
			c, err = next, reply.Err()
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return c.Root()
}

// reported records an unexpected result as a node does, with the agent's words.
func reported(t *testing.T, root *cib.Element, text string, how resources.Status) *cib.Element {
	t.Helper()
	text, reason, _ := strings.Cut(text, " ")
	reason, needsPerson := strings.CutPrefix(reason, "[needs-person] ")
	spec, err := simulate.ParseOpSpec(text)
	if err != nil {
		t.Fatal(err)
	}
	c, err := cib.FromRoot(root)
	if err != nil {
		t.Fatal(err)
	}
	r := command.Result{Node: spec.Node, Call: 1000 + int(c.Version().NumUpdates), Resource: spec.Resource, Class: "ocf", Provider: "x", Type: "y", Operation: spec.Task, RC: int(spec.RC), Status: int(how),
		IntervalMS: spec.Interval.Milliseconds(), Reason: strings.ReplaceAll(reason, `\r`, "\r"), Key: transition.Key{UUID: controller.NoTransition}.String(), LastChange: now}
	if e := cib.FindID(root.Path("configuration", "resources"), spec.Resource); e != nil && e.Get("class") == "systemd" {
		r.Class = "systemd"
		r.Provider = ""
		r.Type = e.Get("type")
	}
	r.Extra = map[string]string{command.AttrNeedsPerson: strconv.FormatBool(needsPerson)}
	if rest, busy := strings.CutPrefix(reason, "[busy "); busy {
		r.Extra[command.AttrBusy], r.Reason, _ = strings.Cut(rest, "] ")
	}
	if rest, weighed := strings.CutPrefix(reason, "[impact "); weighed {
		r.Extra[command.AttrImpact], r.Reason, _ = strings.Cut(rest, "] ")
	}
	if rest, advised := strings.CutPrefix(r.Reason, "[advice "); advised {
		r.Extra[command.AttrAdvice], r.Reason, _ = strings.Cut(rest, "] ")
	}
	switch {
	case how == resources.StatusPending:
	case spec.RC != spec.RC.Plain():
		r.Key = transition.Key{UUID: controller.NoTransition, TargetRC: spec.RC.Plain()}.String()
	case spec.Interval > 0, spec.Task == string(resources.ActionPromote):
		r.Failure = command.Counted
	default:
		r.Failure = command.Fatal
	}
	c, reply := command.Apply(c, command.Entry{Kind: command.KindResult, Time: now, Results: []command.Result{r}})
	if err := reply.Err(); err != nil {
		t.Fatal(err)
	}
	return c.Root()
}
