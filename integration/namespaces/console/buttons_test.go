package console

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"systole/integration/namespaces/netlab"
)

const shop = `rsc_defaults resource-stickiness=0
primitive pg ocf:pacemaker:Dummy params state=/run/systole/pg.state passwd=hunter2222 op monitor interval=1s meta migration-threshold=1
primitive mail ocf:pacemaker:Dummy
primitive fs ocf:pacemaker:Dummy
primitive app ocf:pacemaker:Dummy
primitive db ocf:pacemaker:Stateful op monitor interval=10s role=Promoted op monitor interval=11s role=Unpromoted
group shopgrp fs app
clone db-clone db meta promotable=true
location pg-a pg 100: a
location pg-not-c pg -inf: c
location mail-b mail 100: b
location mail-a mail 50: a
location mail-not-c mail -inf: c
location shop-b shopgrp 100: b
`

// withoutConsoleOnC takes the setting out of the configuration of node c.
func withoutConsoleOnC(n *netlab.Node) error {
	path := filepath.Join(n.Dir, "systole.conf")
	text, err := os.ReadFile(path)
	if err != nil || n.Name != "c" {
		return err
	}
	return os.WriteFile(path, regexp.MustCompile(`console = .*\n`).ReplaceAll(text, nil), 0o600)
}

// The steps run in order on one cluster.
func TestButtonsDoWhatTheySay(t *testing.T) {
	v := newVisit(t, 3, withoutConsoleOnC)
	v.must(v.cluster.Configure(t.Context(), shop))
	for _, step := range []struct {
		name string
		run  func(visit)
	}{
		{"plans without secrets", plansWithoutSecrets}, {"outdated preview", outdatedPreview}, {"events without secrets", eventsWithoutSecrets},
		{"standby until reboot", standbyUntilReboot}, {"live parts", liveParts}, {"a node's resources", nodesResources}, {"offers", offers},
		{"rollback", rollback}, {"sign out", signOut}, {"other consoles", otherConsoles},
	} {
		if !t.Run(step.name, func(t *testing.T) { step.run(visit{t, v.cluster, v.page}) }) {
			return
		}
	}
	v.requireNoScriptErrors()
}

func (v visit) awaitRunning(resource, node string) {
	v.Helper()
	v.until("crm resource locate " + resource + " | grep 'running on: " + node + "'")
}

func plansWithoutSecrets(v visit) {
	v.signIn("alice")
	v.openResource("pg")
	v.sees("#detail", "Started on a")
	v.lacks("#detail", "Planned")
	v.sh("rm /run/systole/pg.state")
	v.awaitRunning("pg", "b")
	v.sees("#detail", "failed too often")
	v.lacks("#detail", "hunter2222")
	v.openNode("b")
	v.sees(`#detail [aria-label="What if"]`, "Stops: pg")
	v.press("Standby")
	v.sees("#detail", "Put b in standby?", "Stop pg (b)", "would be refused")
	v.lacks("#detail", "Do it")
	v.shot("refused")
	v.openResource("pg")
	v.press("Clean up")
	v.sees("#detail", "Clean up pg?", "Move pg (b → a)")
	v.doIt()
	v.awaitRunning("pg", "a")
}

func outdatedPreview(v visit) {
	v.openNode("b")
	v.press("Standby")
	v.sees("#detail", "Move mail (b → a)")
	v.sh("crm -w node standby a")
	v.press("Do it")
	v.sees("#detail", "The cluster has changed, so nothing was done", "Stop mail (b)")
	v.shot("outdated")
	v.sh("crm resource locate mail | grep 'running on: b'; crm -w node online a")
}

func eventsWithoutSecrets(v visit) {
	v.sh("crm -w resource move shopgrp a; crm -w resource clear shopgrp; crm -w resource stop shopgrp; crm -w resource start shopgrp")
	v.sh("crm -w resource param pg set passwd hunter3333")
	v.signIn("victor")
	for _, page := range []string{"events", "history"} {
		v.goTo(page)
		v.sees("#view", "moved shopgrp to a", "stopped shopgrp", "started shopgrp")
		v.lacks("#view", "hunter")
	}
}

func standbyUntilReboot(v visit) {
	v.sh("crm -w node standby b reboot")
	v.signIn("root")
	v.openNode("b")
	v.press("End standby")
	v.sees("#detail", "Move mail (a → b)")
	v.doIt()
	v.awaitRunning("mail", "b")
}

func liveParts(v visit) {
	v.goTo("failures")
	v.sees("#view", "b is lost")
	v.lacks("#view", "Stops: mail")
	v.sh("crm -w node standby a")
	v.await(`/Stops: [^.]*mail/.test(document.querySelector("#view").textContent)`)
	v.sh("crm -w node online a")
	v.openResource("mail")
	v.sees("#detail", "On b since", "Started on b")
	v.sh("crm -w resource move mail a")
	v.sees("#detail", "On a since", "Started on a")
	v.sh("crm -w resource clear mail")
}

func nodesResources(v visit) {
	v.openNode("a")
	v.press("Show its resources")
	v.await(`[...document.querySelectorAll(".board .name")].map((x) => x.textContent).sort().join() === "db-clone,pg"`)
}

func offers(v visit) {
	v.openResource("mail")
	v.offers("Move to a", "Stop", "Maintenance") // a constraint keeps it off c
	v.sh("crm resource unmanage mail")
	v.offers("Manage again")
	v.press("Manage again")
	v.doIt()
	v.openResource("mail")
	v.offers("Move to a", "Stop", "Maintenance")
	v.sh("crm node maintenance b")
	v.offers()
	v.sh("crm -w node ready b; crm -w resource move fs a")
	v.openResource("shopgrp")
	v.press("Move to c")
	v.doIt()
	v.awaitRunning("shopgrp", "c")
	v.sh("crm -w resource ban app a")
	v.openResource("shopgrp")
	v.press("Remove moves and bans")
	v.doIt()
	if left := v.sh("crm configure show"); strings.Contains(left, "cli-") {
		v.Errorf("constraints are left:\n%s", left)
	}
	v.sh("crm -w resource stop shopgrp")
	v.openResource("app")
	v.offers("Maintenance")
	v.sh("crm -w resource start shopgrp")
	v.openResource("db-clone")
	v.await(`((b) => b && (b.click(), true))([...document.querySelectorAll("#detail button")].find((b) => b.textContent.startsWith("Promote on")))`)
	v.sees("#detail", "Demote db", "Promote db")
	v.shot("promote")
	v.doIt()
	v.sh("crm -w resource clear db-clone")
}

func rollback(v visit) {
	v.sh("crm -w resource stop mail")
	v.goTo("history")
	v.sees("#view tbody tr", "stopped mail")
	v.click("#view tbody tr:nth-child(2) button")
	v.press("Roll back to this version")
	v.sees("#detail", "Start mail (b)")
	v.doIt()
	v.sees("#view tbody tr", "crm configure rollback")
}

func signOut(v visit) {
	v.eval(`window.online = fetch; window.fetch = () => Promise.reject(new Error("offline"))`)
	v.click("#sign-out")
	v.sees("#detail[open]", "You are still signed in")
	v.eval(`window.fetch = online`)
	v.signIn("alice")
	v.sh("echo 'another long passphrase' | crm console passwd alice")
	v.sees("#sign-in-error", "Your session has ended")
	v.signIn("root")
}

func otherConsoles(v visit) {
	v.must(v.cluster.Nodes[0].Cut(netlab.Both))
	v.await(`[...document.querySelectorAll("#contact a")].map((a) => a.textContent).join() === "b"`)
}
