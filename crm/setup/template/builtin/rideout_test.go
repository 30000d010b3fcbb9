package builtin

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/consensus/command"
	"systole/crm/control/controller"
	"systole/crm/control/division"
	"systole/crm/control/risk"
	"systole/resources"
)

// quickIn lists what moves before the fencing.
func quickIn(t *testing.T, script string, layout division.Layout) string {
	_, script, _ = strings.Cut(script, "\nconfigure\n")
	root := cib.New("cib").Append(configuration(t, "node one\nnode two\n"+script))
	return string(division.RideOut(effective.Read(root, time.Now()), layout).Quick)
}

func TestWhatTemplatesMoveBeforeFencing(t *testing.T) {
	for command, want := range map[string]string{
		"vip":                           "vip",
		"vip service=haproxy":           "vip",
		"vip service=mariadb runs=once": "",
		"lvs-pair":                      "lvs vip",
		"lvs-pair forward=masq":         "gateway lvs vip",
		"lamp-pair":                     "",
	} {
		for _, fencing := range []string{"fencing=ipmi", "fencing=configured"} {
			words := strings.Fields(command + " " + fencing)
			tmpl := find(words[0])
			answers, _ := parse(tmpl, words[1:])
			site, err := tmpl.Render(answers, Cluster{}, today)
			if err != nil {
				t.Fatal(err)
			}
			pair := quickIn(t, site.Script(), division.Pair)
			withWitness := quickIn(t, site.Script(), division.Majority)
			if pair != want || withWitness != want {
				t.Errorf("%s: got %q in a pair and %q with a witness, want %q", words, pair, withWitness, want)
			}
		}
	}
}

// Separate directors have no fence device, so their address would otherwise never fail over.
func TestDirectorsOfAFarmMoveWithoutFencing(t *testing.T) {
	u, _, err := farmUpdate(grownPair(t), "webs=a,b directors=b,c")
	if err != nil {
		t.Fatal(err)
	}
	fenced := strings.ReplaceAll(u.To.Script(), "stonith-enabled=false", "stonith-enabled=true")
	if got := quickIn(t, fenced, division.Majority); got != "lvs vip" {
		t.Errorf("got %q, want the director and its address", got)
	}
}

// The other templates are made from these examples.
func TestWhatExamplesMoveBeforeFencing(t *testing.T) {
	const dir = "../../../../conf/examples/"
	want := map[string]string{
		"ha-lamp": "lvs vip", "ha-lamp-three": "lvs vip", "lamp-3node.crm": "site-vip",
		"lvs-dr": "lvs vip", "lvs-dr-ipv6": "lvs vip", "lvs-tun": "lvs vip", "lvs-nat": "gateway lvs vip", "lvs-fullnat": "local-1 local-2 lvs vip",
		"vip-nginx.crm": "vip web", "web-clone.crm": "vip",
	}
	single, _ := filepath.Glob(dir + "*.crm")
	sites, _ := filepath.Glob(dir + "*/*.crm")
	if len(single) == 0 || len(sites) == 0 {
		t.Fatal("there are no examples in ", dir)
	}
	for _, path := range slices.Concat(single, sites) {
		if filepath.Base(path) == "fencing.crm" {
			continue
		}
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		example, _, _ := strings.Cut(strings.TrimPrefix(path, dir), "/")
		fenced := strings.ReplaceAll(string(text), "stonith-enabled=false", "stonith-enabled=true")
		quick := want[example]
		if filepath.Base(path) == "resource-agents.crm" { // its address has no kernel guard
			quick = ""
		}
		if got := quickIn(t, fenced, division.Majority); got != quick {
			t.Errorf("%s: got %q, want %q", path, got, quick)
		}
	}
}

func TestUpdateAppliesTheMirrorsOptionsOnBothMachines(t *testing.T) {
	c := firstSite("apache")
	for _, node := range []string{"a", "b"} {
		u, err := update(c, node)
		if err != nil {
			t.Fatal(err)
		}
		wantInOrder(t, scriptsOf(updatePlan(t, u, c).Before), "crm cluster mirror protect site a b")
		c.Machines[0].Answers, c.Machines[0].Rendered = u.Finish().File.Text, new(u.Finish().Record.Text)
	}
}

// One resource that cannot wait would end the deferral of all, and the machine would stay idle while the pair is apart.
func TestFurtherMachinesOfAFarmOutlastAHiccup(t *testing.T) {
	harmless := func(id resources.AgentID) bool { return risk.Of(id) == risk.None || risk.Of(id) == risk.Address }
	for _, changes := range []string{"webs=a,b,c", "webs=c", "webs=a,b directors=b,c"} {
		doc, err := cib.FromRoot(runningFarm(t, changes))
		if err != nil {
			t.Fatal(err)
		}
		deferrable := division.Deferrable(effective.Read(doc.Root(), time.Now()), harmless)
		runs := command.RecordOf(doc, "c").MayRun()
		if len(runs) == 0 || slices.ContainsFunc(runs, func(id string) bool { return !deferrable.Has(id) }) {
			t.Errorf("%s: c runs %v, and may defer the stops of %s", changes, runs, deferrable)
		}
		if len(controller.Intact(doc, []string{"c"}, time.Now())) == 0 {
			t.Errorf("%s: c could not resume", changes)
		}
	}
}
