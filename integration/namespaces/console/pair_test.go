package console

import (
	"fmt"
	"slices"
	"testing"

	"systole/crm/control/pair"
	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

// requireVerdict waits until the console has a verdict, and then requires it of all other screens.
func (v visit) requireVerdict(state string) {
	v.Helper()
	status := slices.Index([]string{"OK", "WARNING", "CRITICAL"}, state)
	v.goTo("")
	v.await(fmt.Sprintf(`document.querySelector(".state.is-%s")`, []string{"fine", "warn", "bad"}[status]))
	v.sh(fmt.Sprintf(`crm health >/run/said || test $? = %d; head -n 1 /run/said | grep ^%s:`, status, state))
	v.sh("crm status 2>&1 | head -n 1 | grep ^" + state + ":")
	v.sh(`(sleep 3; printf q) | script -qec 'stty cols 120 rows 30; crm monitor' /dev/null >/run/screen
		test "$(grep -aoE '(OK|WARNING|CRITICAL): ' /run/screen | head -n 1)" = "` + state + `: "`)
	v.sh(fmt.Sprintf(`curl -s --unix-socket /run/systole/api.sock http://localhost/metrics | grep -x 'systole_health %d'`, status))
	v.shot(state)
}

// A pair with a virtual IP goes through each verdict, a reload, a partition and a fencing.
func TestPair(t *testing.T) {
	v := newVisit(t, 2, nil)
	a, b := v.cluster.Nodes[0], v.cluster.Nodes[1]
	v.must(v.cluster.AwaitPair(t.Context(), a, pair.ShownTogether))
	v.must(v.cluster.Configure(t.Context(), v.cluster.GroupText()+"primitive mail ocf:pacemaker:Dummy\n"+
		"location web-a "+nscluster.Group+" 50: a\nlocation mail-b mail 50: b\n"))
	v.signIn("root")
	v.requireVerdict("OK")
	v.sh("crm -w resource ban mail a")
	v.requireVerdict("WARNING")
	v.sh("crm -w -F resource ban mail b; crm configure location never mail -inf: b; crm resource clear mail b")
	v.requireVerdict("CRITICAL")
	v.sh("crm configure delete never; crm -w resource clear mail")
	v.awaitRunning("mail", "b")

	v.must(v.cluster.Reload(t.Context(), a))
	v.sees("#sign-in-error", "Your session has ended")
	v.shot("reloaded")
	v.signIn("root")
	v.must(v.cluster.AwaitPair(t.Context(), a, pair.ShownTogether))

	v.must(b.Cut(netlab.Both))
	v.sees(".worst", "Confirm that b is off")
	v.shot("partition")
	for range 3 { // the pages change faster than their data arrives
		v.eval(`(async () => { for (const page of ["events", "configuration", "history", "failures", ""]) {
			location.hash = page; dispatchEvent(new Event("redraw")); await new Promise((done) => setTimeout(done, 300)); } })()`)
	}
	v.goTo("failures")
	v.sees("#view", "scenarios")
	v.lacks("#view", `"outcomes"`)
	v.openNode("b")
	v.lacks("#detail", `"outcomes"`)
	v.shot("lost-peer")
	v.openNode("a")
	v.offers("Confirm that b is off…", "Standby")
	v.openResource(nscluster.Group)
	v.offers("Stop")
	v.must(b.Reconnect())
	v.must(v.cluster.AwaitPair(t.Context(), a, pair.ShownTogether))

	// The device never switches anything. It has no parameter for a password, so that takes force.
	v.sh(`crm -F configure primitive power stonith:fence_dummy params pcmk_host_list="a b" type=fail power_timeout=1 password=hunter2222
		crm -F -w configure property stonith-enabled=true`)
	v.signIn("alice")
	v.openResource("power")
	v.lacks("#detail", "Planned")
	v.signIn("root")
	b.PowerCut()
	v.click(".worst [data-wish]")
	v.sees("#detail", "stonith_admin --confirm b")
	v.shot("confirm")
	v.eval(`document.querySelector("#detail input").focus()`)
	v.must(v.page.Type("b"))
	v.click("#detail [data-act]:enabled")
	v.awaitRunning("mail", "a")
	v.requireNoScriptErrors()
}
