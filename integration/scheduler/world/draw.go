package world

import (
	"fmt"
	"slices"
	"strings"

	"pgregory.net/rapid"
)

// Draw makes a small cluster in a random state, as [Parse] reads it.
func Draw(t *rapid.T) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	pick := func(label string, of ...string) string { return rapid.SampledFrom(of).Draw(t, label) }
	some := func(label string) bool { return rapid.IntRange(0, 2).Draw(t, label) == 0 }

	fencing := rapid.Bool().Draw(t, "fencing")
	line("property stonith-enabled=%t no-quorum-policy=%s", fencing, pick("policy", "stop", "ignore", "freeze", "demote"))
	placement := pick("placement", "default", "utilization", "minimal", "balanced")
	line("property placement-strategy=%s node-health-strategy=%s priority-fencing-delay=%s concurrent-fencing=%t shutdown-lock=%t",
		placement, pick("health", "none", "migrate-on-red", "progressive"),
		pick("delay", "0", "15s"), rapid.Bool().Draw(t, "concurrent"), some("shutdown lock"))
	line("rsc_defaults resource-stickiness=%s migration-threshold=%s", pick("stickiness", "0", "1", "inf"), pick("threshold", "1", "3"))
	line("primitive fence stonith:fence_ipmilan")
	line("rsc_template t ocf:pacemaker:Dummy op monitor interval=10s")
	roots := []string{"fence"}
	for _, p := range []string{"a", "b", "c", "d"}[:rapid.IntRange(0, 4).Draw(t, "primitives")] {
		line("primitive %s %s meta priority=%s is-managed=%t allow-migrate=%t utilization cpu=%s", p,
			pick("agent "+p, "@t", "ocf:pacemaker:Dummy op monitor interval=10s"), pick("priority "+p, "0", "10"),
			!some("unmanaged "+p) || !some("really "+p), placement == "default" && some("migrates "+p), pick("needs "+p, "0", "1", "2"))
		roots = append(roots, p)
	}
	prims := append([]string{}, roots...)
	if some("group") {
		line("primitive g1 ocf:pacemaker:Dummy")
		line("primitive g2 ocf:pacemaker:Dummy")
		line("group g g1 g2")
		roots, prims = append(roots, "g"), append(prims, "g1", "g2")
	}
	if some("clone") {
		line("primitive k ocf:pacemaker:Dummy")
		line("clone ks k meta clone-max=%s interleave=%t", pick("clone-max", "1", "2", "3"), rapid.Bool().Draw(t, "interleave"))
		roots, prims = append(roots, "ks"), append(prims, "k")
	}
	if some("promotable") {
		line("primitive s ocf:pacemaker:Stateful")
		line("clone ss s meta promotable=true notify=%t", rapid.Bool().Draw(t, "notify"))
		roots, prims = append(roots, "ss"), append(prims, "s")
	}
	nodes := []string{"n1", "n2", "n3", "n4"}[:rapid.IntRange(1, 4).Draw(t, "nodes")]
	for _, n := range nodes {
		line("node %s utilization cpu=%s", n, pick("capacity "+n, "1", "3"))
	}
	var inner []string // remote and guest nodes
	remote := some("remote")
	if remote {
		line("primitive r ocf:pacemaker:remote params server=192.0.2.1 op monitor interval=30s")
		inner = append(inner, "r")
	}
	if some("guest") {
		line("primitive vm ocf:heartbeat:Xen meta remote-node=gv allow-migrate=%t", some("guest migrates"))
		inner, roots, prims = append(inner, "gv"), append(roots, "vm"), append(prims, "vm", "gv")
	}
	if some("bundle") {
		line("primitive w ocf:pacemaker:Dummy")
		line("bundle bu docker image=w replicas=%s network control-port=3121 primitive w", pick("replicas", "1", "2"))
		roots, prims = append(roots, "bu"), append(prims, "bu-docker-0", "bu-0")
	}
	if slices.Contains(roots, "bu") && slices.Contains(roots, "vm") {
		line("location nested bu -inf: gv") // a guest holds no guests
	}
	places := append(slices.Clone(nodes), inner...)
	if some("tag") {
		line("tag all: %s %s", pick("tagged", roots...), roots[0])
		line("location tagged all %s: %s", pick("tag score", "10", "-10"), pick("tag node", nodes...))
	}
	if some("ticket") {
		line("rsc_ticket tic T: %s loss-policy=%s", pick("needs ticket", roots...), pick("loss", "stop", "freeze", "fence"))
		line("@ticket T %s", pick("ticket state", "granted", "revoked", "standby"))
	}
	for i := range rapid.IntRange(0, 4).Draw(t, "constraints") {
		x, y := pick("rsc", roots...), pick("with", roots...)
		switch kind := pick("constraint", "location", "colocation", "order"); {
		case kind == "location":
			line("location l%d %s %s: %s", i, x, pick("score", "100", "-100", "inf", "-inf"), pick("node", places...))
		case x == y:
		case kind == "colocation":
			x, y = inOrder(roots, x, y)
			line("colocation c%d %s: %s %s", i, pick("score", "50", "-50", "inf", "-inf"), x, y)
		case x == "vm" || y == "vm": // what is ordered may be inside: a circle
		default:
			x, y = inOrder(roots, x, y)
			line("order o%d %s: %s %s", i, pick("kind", "Mandatory", "Optional", "Serialize"), x, y)
		}
	}
	if some("no quorum") {
		line("@no-quorum")
	}
	connected := pick("connected", append([]string{"nowhere"}, nodes...)...) // the node that the remote node is reached from
	for _, n := range nodes {
		kinds := []string{"", "", "", "", "lost", "left", "gone"}
		if !fencing {
			kinds = append(kinds, "unproven", "unproven")
		}
		kind := pick("state "+n, kinds...)
		line("@node %s %s", n, kind)
		if some("standby " + n) {
			line("@attr %s standby on", n)
		}
		if some("asks to leave " + n) {
			line("@attr %s shutdown 1799999999", n)
		}
		if remote {
			if n == connected {
				line("@op %s r start 0", n)
			} else {
				line("@op %s r monitor 7", n)
			}
		}
		line("@attr %s #health-disk %s", n, pick("health "+n, "green", "yellow", "red"))
		for _, p := range prims {
			known := []string{"none", "probed", "probed", "started", "failed", "starting", "promoted", "migrating", "migrated", "changed"}
			if p == "gv" || p == "bu-0" {
				known = known[:4] // a connection that failed where nobody can clean up restarts its container again and again
			}
			switch pick("history "+n+" "+p, known...) {
			case "migrating":
				line("@op %s %s start 0", n, p)
				line("@op %s %s migrate_to %s to=%s", n, p, pick("migrate_to", "0", "1"), pick("target", nodes...))
			case "migrated":
				line("@op %s %s migrate_from %s from=%s", n, p, pick("migrate_from", "0", "1"), pick("source", nodes...))
			case "changed":
				line("@op %s %s start 0 %s", n, p, pick("how", "changed", "reloadable"))
			case "probed":
				line("@op %s %s monitor 7", n, p)
			case "started":
				line("@op %s %s start 0", n, p)
			case "failed":
				line("@op %s %s start 0", n, p)
				line("@op %s %s monitor=10000 7", n, p)
				line("@attr %s fail-count-%s#monitor_10000 %s", n, p, pick("count", "1", "3", "INFINITY"))
			case "starting":
				line("@op %s %s start 193 pending", n, p)
			case "promoted":
				line("@op %s %s start 0", n, p)
				if p == "s" {
					line("@op %s %s promote 0", n, p)
				}
			}
		}
		line("@attr %s master-s %s", n, pick("promotion score", "0", "5", "10"))
	}
	for _, n := range inner {
		if !fencing || !some(n+" seen") {
			continue
		}
		line("@node %s remote", n)
		for _, p := range prims {
			if p == "fence" || p == "vm" || p == "gv" || strings.HasPrefix(p, "bu-") {
				continue
			}
			switch pick(p+" inside "+n, "started", "probed", "unknown") {
			case "started":
				line("@op %s %s start 0", n, p)
			case "probed":
				line("@op %s %s monitor 7", n, p)
			}
		}
	}
	return b.String()
}

// inOrder keeps constraints from forming a circle: what that does is the administrator's loop and not ours.
func inOrder(all []string, x, y string) (string, string) {
	if slices.Index(all, x) > slices.Index(all, y) {
		return y, x
	}
	return x, y
}
