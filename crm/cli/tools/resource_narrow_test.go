package tools

import (
	"slices"
	"strings"
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/planning/status"
)

const shop = `primitive ip ocf:test:Toy meta target-role=Started
primitive www ocf:test:Toy
group site ip www
primitive log ocf:test:Toy meta is-managed=true
primitive mail ocf:test:Toy
group pack log mail
clone packs pack
primitive db ocf:test:Toy
clone dbs db
location home site 100: a
`

// A meta attribute of a group or clone takes effect in members that have their own, at any depth.
func TestMetaReachesMembers(t *testing.T) {
	newSite(t, shop).play(CrmResource,
		step{"-r site -m -p target-role -v Stopped -f -Q", 0, ""},
		step{"-r ip -m -g target-role", 0, "Started\n"},
		step{"-r site -m -p target-role -v Stopped -Q", 0, ""},
		step{"-r ip -m -g target-role", 0, "Stopped\n"},
		step{"-r site -m -d target-role -Q", 0, ""},
		step{"-r ip -m -g target-role", 0, ""},
		step{"-r packs -m -p is-managed -v false -Q", 0, ""},
		step{"-r log -m -g is-managed", 0, "false\n"},
		step{"-r db -m -p clone-max -v 1 -Q", 0, ""},
		step{"-r dbs -m -g clone-max", 0, "1\n"},
	)
}

func TestRestart(t *testing.T) {
	for _, c := range []struct {
		args, more string
		code       int
		done       string
	}{
		{args: "-r dbs -N b", done: "start db b, stop db b"},
		{args: "-r db -N a", done: "start db a, stop db a"},
		{args: "-r dbs", done: "start db a, start db b, stop db a, stop db b"},
		{args: "-r site", done: "start ip a, start www a, stop ip a, stop www a"},
		{args: "-r www -N a", done: "start www a, stop www a"},
		{args: "-r site -N b", code: 105},
		{args: "-r site -T soon", code: 64},
		{args: "-r dbs -N b", more: "-r dbs -B -N b --promoted", done: "start db b, stop db b"},
		{args: "-r site", more: "-r site -m -p is-managed -v false", code: 1},
	} {
		s := newSite(t, shop)
		s.call(CrmResource, c.more)
		d := s.serve()
		before := d.now
		code, out, errs := s.call(CrmResource, "--restart "+c.args)
		if done := strings.Join(slices.Sorted(slices.Values(d.done)), ", "); code != c.code || done != c.done {
			t.Errorf("%+v: status %d, did %q\n%s%s", c, code, done, out, errs)
		}
		if now := d.now.Configuration().String(); strings.Contains(now, "Stopped") || d.now.Section("constraints").String() != before.Section("constraints").String() {
			t.Errorf("%+v: left behind\n%s", c, now)
		}
	}
}

// A restart has not worked if the resource has failed in the end, or if a later member of its group has not come back.
func TestRestartThatFails(t *testing.T) {
	root, err := cib.Parse([]byte(newSite(t, shop).cib()))
	if err != nil {
		t.Fatal(err)
	}
	before, after := status.Unpack(root, time.Time{}), status.Unpack(root, time.Time{})
	if id := (&resourceCall{resource: "ip"}).notRestarted(before, after, "site"); id != "" {
		t.Errorf("%s counts as not back although it runs", id)
	}
	www, _ := after.Resource("www")
	www.Failed = true
	for _, restarted := range []string{"www", "ip", "site"} {
		if id := (&resourceCall{resource: restarted}).notRestarted(before, after, "site"); id != "www" {
			t.Errorf("after a restart of %s, %q is not back; want www", restarted, id)
		}
	}
}

// A resource that was renamed has kept the ids that would be made up for its successor.
func TestMadeUpIDs(t *testing.T) {
	s := newSite(t, `primitive old ocf:test:Toy meta $id=web-meta_attributes priority=1 params $id=mine ip=1
primitive web ocf:test:Toy
location home web 5: a
location cli-prefer-web old inf: a
location cli-ban-web-on-b old -inf: b
rsc_defaults $id=cib-bootstrap-options-batch-limit priority=2
`)
	s.replace(`id="mine-ip"`, `id="web-instance_attributes-ip"`)
	s.play(CrmAttribute, step{"-n batch-limit -v 3", 0, ""}, step{"-n batch-limit -q", 0, "3\n"})
	s.play(CrmResource,
		step{"-r web -m -p priority -v 7 -Q", 0, ""}, step{"-r web -p ip -v 2 -Q", 0, ""}, step{"-r web -g ip", 0, "2\n"},
		step{"-r web -M -N b -u PT1H -Q --output-to=" + s.path + ".out", 0, ""}, step{"-r web -B -N b -Q", 0, ""}, step{"-r web -B -N b -Q", 0, ""},
		step{"-r web -U --promoted", 0, ""},
		step{"-r web -U", 0, "Removing constraint: cli-prefer-web-1\nRemoving constraint: cli-ban-web-on-b-1\n"},
		step{"-r old -a", 0, "Locations:\n  * Node a (score=INFINITY, id=cli-prefer-web, rsc=old)\n  * Node b (score=-INFINITY, id=cli-ban-web-on-b, rsc=old)\n"},
	)
}

func TestAnInstanceIsNotMoved(t *testing.T) {
	newSite(t, shop).play(CrmResource, step{"-r db:0 -B -N a", 2, "specify db instead"})
}

func TestStackInACircle(t *testing.T) {
	newSite(t, "primitive x ocf:test:Toy\nprimitive y ocf:test:Toy\ncolocation xy 1: x y\ncolocation yx 2: y x\n").play(CrmResource,
		step{"-A -r x", 0, `Resources colocated with x:
  * y (score=2, id=yx)
    * Resources colocated with y:
      * x (id=xy - loop)
Resources x is colocated with:
  * y (score=1, id=xy)
    * Resources y is colocated with:
      * x (id=yx - loop)
`})
}

func TestWhyUnhealthy(t *testing.T) {
	s := newSite(t, "property node-health-strategy=only-green\nprimitive x ocf:test:Toy\nlocation home x 1: a\n")
	s.play(CrmAttribute, step{"-N b -n #health-disk -v yellow", 0, ""})
	s.play(CrmResource,
		step{"-Y -r x", 0, "Resource x is running\n"},
		step{"-Y -r x -N b", 0, "Resource x is not running on host b\nx does not run on unhealthy nodes (node-health-strategy)\n"},
	)
}

// The fingerprints are those of Pacemaker 2.1.5 for these parameters.
func TestDigests(t *testing.T) {
	s := newSite(t, "primitive w ocf:test:Toy params passwd=s state=t fake=u\nlocation home w 1: a\n")
	s.replace(`operation="start"`, `operation="start" op-force-restart=" state " op-restart-digest="y" op-secure-params=" passwd "`)
	s.play(CrmResource, step{"--digests -r w -N a CRM_meta_interval=5000 CRM_meta_timeout=7000 fake=z", 0, `588a71214576b1954f4e9039fc337c42 (all parameters)
9b6a754258be8f77490bdbeeb21790e7 (non-private parameters)
edd993fd2422464f11aa649053b5bdc9 (non-reloadable parameters)
`})
}

func TestOperationsSinceTheStart(t *testing.T) {
	s := newStory(t)
	s.replace("</lrm_resource>", `<lrm_rsc_op id="old" operation_key="web_monitor_9000" operation="monitor" interval="9000" call-id="2" rc-code="0" op-status="0"/></lrm_resource>`)
	for args, want := range map[string]int{"-O": 1, "-o": 2} {
		if _, out, _ := s.call(CrmResource, args); strings.Count(out, "\n") != want {
			t.Errorf("%s: %s", args, out)
		}
	}
}

func TestAgentsWithoutDaemon(t *testing.T) {
	r := newTrial(t, "crm_resource")
	for line, want := range map[string]string{
		"--list-agents=ocf:systole":                        "Own\n", // pcs wants to find Toy once
		"--validate --resource=web colour=blue":            "map[colour:blue state:one]",
		"--validate=10 --class=lsb --agent=x --option=a=b": "lsb:x validate-all 0s 0s map[a:b] map[] 10",
	} {
		if got := r.run(strings.Fields(line)); got.code != 0 || !strings.Contains(got.out, want) || strings.Contains(got.out, "\nToy") {
			t.Errorf("%s: status %d, %q", line, got.code, got.out)
		}
	}
}

// A script that asks where a resource runs must not hear that it runs nowhere.
func TestLocateNamesEveryNode(t *testing.T) {
	newStory(t).play(CrmResource, step{"-W -r web -N b", 0, "resource web is running on: a\n"})
}

func TestClearPromotedNamesWhatStays(t *testing.T) {
	s := newSite(t, "primitive db ocf:test:Toy\nclone dbs db meta promotable=true\n")
	s.play(CrmResource, step{"-r dbs -B -N a --promoted -Q", 0, ""}, step{"-r dbs -B -N b -Q", 0, ""})
	code, out, errs := s.call(CrmResource, "-r dbs -U --promoted")
	if code != 0 || out != "Removing constraint: cli-ban-dbs-on-a\n" || !strings.Contains(errs, "cli-ban-dbs-on-b was not removed") {
		t.Errorf("status %d\n%s%s", code, out, errs)
	}
}

// A parameter of the same name means something else to another resource.
func TestRecursiveLeavesParameters(t *testing.T) {
	newSite(t, "primitive x ocf:test:Toy\nprimitive y ocf:test:Toy params ip=2\ncolocation yx inf: y x\n").play(CrmResource,
		step{"-r x -p ip -v 1 --recursive -Q", 0, ""}, step{"-r x -g ip", 0, "1\n"}, step{"-r y -g ip", 0, "2\n"})
}

func TestDeleteTakesNoConstraint(t *testing.T) {
	newStory(t).play(CrmResource, step{"-D -r near -t rsc_colocation", 105, "there is no rsc_colocation 'near' among the resources"})
}

func TestMoveNamesTheBanThatOutweighsIt(t *testing.T) {
	for _, tt := range []struct{ moved, ban, want string }{
		{"www", "site -inf: b", "never keeps site off b"},
		{"www", "site rule -inf: #uname ne a", "never keeps site off b"},
		{"www", "/^si/ -inf: b", "never keeps site off b"},
		{"site", "www -inf: b", "never keeps www off b"},
		{"www", "site rule -inf: date lt 2001-01-01", ""},
	} {
		code, _, errs := newSite(t, shop+"location never "+tt.ban+"\n").call(CrmResource, "-M -N b -r "+tt.moved)
		if code != 0 || !strings.Contains(errs, tt.want) || tt.want == "" && strings.Contains(errs, "never") {
			t.Errorf("%s: status %d, %q", tt.ban, code, errs)
		}
	}
}

// Whoever names a set or a pair means that one, and none of a member.
func TestNamedSetSparesMembers(t *testing.T) {
	newSite(t, shop).play(CrmResource,
		step{"-r site -m -d target-role -s other", 0, ""}, step{"-r site -m -d target-role -i other", 0, ""},
		step{"-r site -m -p target-role -v Stopped -s other -Q", 0, ""}, step{"-r ip -m -g target-role", 0, "Started\n"})
}

// A member that is unmanaged or in maintenance stays so in a cloned group. In a plain group it does not, as in Pacemaker.
// Even --quiet does not hide either outcome.
func TestMemberIsNotReleasedSilently(t *testing.T) {
	for _, tt := range []struct{ member, name, held, args, want, warning string }{
		{"mail", "maintenance", "true", "-r packs -p maintenance -v false", "true\n", "mail keeps its own maintenance=true"},
		{"mail", "maintenance", "yes", "-r pack -d maintenance", "yes\n", "mail keeps its own maintenance=yes"},
		{"mail", "is-managed", "false", "-r packs -d is-managed", "false\n", "mail keeps its own is-managed=false"},
		{"mail", "is-managed", "false", "-r packs -p is-managed -v false", "false\n", ""},
		{"mail", "is-managed", "false", "-r mail -p is-managed -v true", "true\n", ""},
		{"www", "is-managed", "false", "-r site -p is-managed -v true", "true\n", "www loses its own is-managed=false"},
		{"db", "maintenance", "true", "-r dbs -d maintenance", "", "db loses its own maintenance=true"},
	} {
		s := newSite(t, shop)
		s.play(CrmResource, step{"-m -f -Q -r " + tt.member + " -p " + tt.name + " -v " + tt.held, 0, ""})
		code, _, errs := s.call(CrmResource, "-m -Q "+tt.args)
		if code != 0 || !strings.Contains(errs, tt.warning) || tt.warning == "" && errs != "" {
			t.Errorf("%s: status %d, %q; want the warning %q", tt.args, code, errs, tt.warning)
		}
		s.play(CrmResource, step{"-m -r " + tt.member + " -g " + tt.name, 0, tt.want})
	}
}
