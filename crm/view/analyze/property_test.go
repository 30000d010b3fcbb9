package analyze

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"systole/crm/control/planner"
	_ "systole/integration/structure/seeded"
)

// drawCluster makes a cluster at rest in which much may be tied to much.
func drawCluster(t *rapid.T) (nodes []string, text string) {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	pick := func(label string, partOf ...string) string { return rapid.SampledFrom(partOf).Draw(t, label) }
	some := func(label string, partOf int) bool { return rapid.IntRange(1, partOf).Draw(t, label) == partOf }

	nodes = []string{"a", "b", "c", "d", "e"}[:rapid.IntRange(2, 5).Draw(t, "nodes")]
	if some("fencing", 2) {
		line("primitive fence stonith:fence_ipmilan %s", pick("unfencing", "", "", "meta provides=unfencing"))
		line("property stonith-enabled=true")
	}
	line("property no-quorum-policy=%s", pick("policy", "stop", "stop", "ignore", "freeze", "demote"))
	if some("capacity", 2) {
		line("property placement-strategy=%s", pick("strategy", "utilization", "balanced", "minimal"))
		for i, n := range nodes {
			line("node %d: %s utilization cpu=%s ram=%s disk=%s", i+1, n, pick("cpu", "100", "12", "6", "3"), pick("ram", "100", "20", "8"), pick("disk", "1", "2", "3"))
		}
	}
	if some("locks", 8) {
		line("property shutdown-lock=true")
	}
	line("rsc_defaults resource-stickiness=%s", pick("stickiness", "0", "0", "1", "100"))
	line("rsc_template t ocf:systole:Dummy op monitor interval=10s")
	var roots []string
	for i := range rapid.IntRange(1, 4).Draw(t, "kinds") {
		write := drawResource(t)
		likes := pick("likes", append([]string{""}, nodes...)...)
		for c := range rapid.IntRange(1, 4).Draw(t, "copies") { // alike, as far as names go
			name := fmt.Sprintf("r%d%c", i, 'a'+c)
			roots = append(roots, name)
			line("%s", write(name))
			if likes != "" {
				line("location likes-%s %s 10: %s", name, name, likes)
			}
		}
	}
	if some("bundle", 8) {
		line("bundle bu docker image=i replicas=%s network ip-range-start=192.0.2.10", pick("replicas", "1", "2"))
		roots = append(roots, "bu")
	}
	if some("full bundle", 12) {
		line("primitive httpd ocf:systole:Dummy")
		line("bundle web docker image=i replicas=%s network ip-range-start=192.0.2.20 port-mapping port=80 primitive httpd", pick("replicas", "1", "2"))
	}
	places := slices.Clone(nodes)
	if some("guest", 6) {
		line("primitive vm ocf:systole:Dummy meta remote-node=guest %s", drawNeed(t))
		roots, places = append(roots, "vm"), append(places, "guest")
	}
	if some("remote", 6) {
		line("node far:remote utilization cpu=6 ram=8\nprimitive far ocf:pacemaker:remote op monitor interval=10s")
		roots, places = append(roots, "far"), append(places, "far")
	}
	if some("borrowed", 6) {
		line("primitive lender ocf:systole:Dummy meta $id=lent %s", pick("lent", "requires=nothing", "resource-stickiness=500", "target-role=Stopped"))
		line("primitive borrower ocf:systole:Dummy meta $id-ref=lent")
		line("location lends lender rule $id=lent-rule -inf: %s", pick("rule", "#uname eq b", "defined fail-count-r0a#monitor_10000"))
		line("location borrows %s rule $id-ref=lent-rule", pick("borrower", roots...))
	}
	if some("pattern", 4) {
		line("location pattern /%s/ %s", pick("regexp", ".", "a$", "!^r0", "^r.(.)"), pick("wish", "60: a", "-inf: b", "rule -inf: #un%1me eq b", "rule -inf: defined fail-count-r0%1#monitor_10000"))
	}
	if some("removed", 6) {
		line("%s\nproperty stop-orphan-resources=%s", removed, pick("stop", "false", "true"))
	}
	if some("tag", 4) {
		line("tag all: %s %s", roots[0], roots[len(roots)-1])
		line("location tagged all %s: %s", pick("tag score", "10", "-10"), pick("tag node", nodes...))
	}
	for i := range rapid.IntRange(0, 5).Draw(t, "constraints") {
		x, y := pick("one", roots...), pick("other", roots...)
		if slices.Index(roots, x) > slices.Index(roots, y) {
			x, y = y, x
		}
		switch kind := pick("constraint", "location", "location", "location", "colocation", "colocation", "order", "set"); {
		case kind == "location":
			line("location l%d %s %s: %s", i, x, pick("score", "100", "-100", "inf", "-inf"), pick("node", places...))
		case x == y:
		case kind == "colocation":
			line("colocation c%d %s: %s %s", i, pick("score", "50", "-50", "inf", "-inf"), x, y)
		case kind == "order":
			line("order o%d %s: %s %s", i, pick("order", "Mandatory", "Optional", "Serialize"), x, y)
		default:
			line("location s%d { %s %s } %s: %s", i, x, y, pick("score", "100", "-100"), pick("node", nodes...))
		}
	}
	return nodes, b.String()
}

// removed is taken out of the configuration when it runs.
const removed = "primitive removed ocf:systole:Dummy"

func drawNeed(t *rapid.T) string {
	return rapid.SampledFrom([]string{"utilization cpu=1", "utilization cpu=2 ram=3", "utilization cpu=0 ram=5", ""}).Draw(t, "need")
}

// drawResource makes what writes a top-level resource of some kind under a name.
func drawResource(t *rapid.T) func(name string) string {
	pick := func(label string, partOf ...string) string { return rapid.SampledFrom(partOf).Draw(t, label) }
	monitor := pick("monitor", "", "op monitor interval=10s", "op monitor interval=10s", "op monitor interval=10s on-fail="+pick("on-fail", "standby", "stop", "block", "ignore", "fence"))
	monitor = drawNeed(t) + " " + monitor
	priority := pick("priority", "0", "0", "0", "10")
	switch pick("kind", "single", "single", "single", "template", "group", "group", "clone", "promotable") {
	case "template":
		return func(name string) string { return fmt.Sprintf("primitive %s @t meta priority=%s", name, priority) }
	case "group":
		size := rapid.SampledFrom([]int{1, 2, 3, 5, 7}).Draw(t, "members")
		own := make([]string, size) // what members have apart from the others
		for m := range own {
			own[m] = pick("own", "", "", "", "meta resource-stickiness=50", "meta migration-threshold=3", "meta critical=false", "op monitor interval=30s timeout=5s on-fail="+pick("own on-fail", "restart", "restart", "stop"))
		}
		return func(name string) string {
			text, members := "", ""
			for m := range size {
				text += fmt.Sprintf("primitive %s%d ocf:systole:Dummy %s %s\n", name, m, monitor, own[m])
				members += fmt.Sprintf(" %s%d", name, m)
			}
			return text + fmt.Sprintf("group %s%s meta priority=%s", name, members, priority)
		}
	case "clone":
		options := fmt.Sprintf("clone-max=%s interleave=%s globally-unique=%s", pick("clone-max", "1", "2", "3"), pick("interleave", "true", "false"), pick("unique", "false", "false", "true"))
		return func(name string) string {
			return fmt.Sprintf("primitive %sk ocf:systole:Dummy %s\nclone %s %sk meta priority=%s %s", name, monitor, name, name, priority, options)
		}
	case "promotable":
		most := pick("clone-max", "2", "3")
		return func(name string) string {
			return fmt.Sprintf("primitive %sk ocf:pacemaker:Stateful\nclone %s %sk meta promotable=true clone-max=%s", name, name, name, most)
		}
	}
	managed := pick("managed", "true", "true", "true", "true", "false", "until-it-runs")
	return func(name string) string {
		return fmt.Sprintf("primitive %s ocf:systole:Dummy params state=/run/%s %s meta priority=%s is-managed=%s", name, name, monitor, priority, managed)
	}
}

// Planning for the parts that a scenario changes says what planning for the whole cluster says.
func TestPropParts(t *testing.T) {
	if testing.Short() {
		t.Skip("a slow test: make suites runs it")
	}
	divided := 0
	rapid.Check(t, func(rt *rapid.T) {
		nodes, text := drawCluster(rt)
		rt.Logf("nodes %v\n%s", nodes, text)
		root := cluster(t, nodes, strings.ReplaceAll(text, "until-it-runs", "true"))
		if released := strings.NewReplacer("until-it-runs", "false", removed, "").Replace(text); released != text {
			rounds := planner.Settle(root, now, settleRounds)
			root = rounds[len(rounds)-1].CIB.WithChildren(cluster(t, nodes, released).Child("configuration"), rounds[len(rounds)-1].CIB.Child("status"))
		}
		o := Options{Depth: rapid.IntRange(1, 2).Draw(rt, "depth"), KeepQuorum: rapid.Bool().Draw(rt, "keep quorum")}
		s, err := New(root, now, o)
		if err != nil {
			rt.Fatal(err)
		}
		if s.parts != nil && len(s.parts.all) > 1 {
			divided++
		}
		got := report(rt, s)
		s.parts = nil
		if diff := cmp.Diff(report(rt, s), got); diff != "" {
			rt.Fatalf("parts say otherwise (-whole +parts):\n%s", diff)
		}
	})
	t.Logf("%d clusters had parts", divided)
	if divided == 0 {
		t.Error("no cluster had parts")
	}
}

func report(t *rapid.T, s *Study) string {
	r := everything(t, s)
	b, err := json.MarshalIndent(r, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	return r.String() + string(b)
}
