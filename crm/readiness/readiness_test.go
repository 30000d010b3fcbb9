package readiness

import (
	"path"
	"strings"
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/control/planner"
	"systole/resources"
)

const threeNodes = `<cib admin_epoch="0" epoch="1" num_updates="0" have-quorum="1" dc-uuid="1"><configuration><crm_config/>
<nodes><node id="1" uname="a"/><node id="2" uname="b"/><node id="3" uname="c"/></nodes><resources/><constraints/></configuration><status>
<node_state id="1" uname="a" in_ccm="true" crmd="online" join="member" expected="member"/>
<node_state id="2" uname="b" in_ccm="true" crmd="online" join="member" expected="member"/>
<node_state id="3" uname="c" in_ccm="true" crmd="online" join="member" expected="member"/></status></cib>`

// running is a cluster that has started a configuration, and has then been changed.
func running(t *testing.T, text, change string) *Cluster {
	t.Helper()
	doc, err := cib.ParseCIB([]byte(threeNodes))
	if err != nil {
		t.Fatal(err)
	}
	load := func(root *cib.Element, text string) *cib.Element {
		d := clitext.NewDraft(root.Child("configuration"))
		if err := d.Load(text, clitext.LoadUpdate); err != nil {
			t.Fatal(err)
		}
		return root.WithChildren(d.Configuration(), root.Child("status"))
	}
	now := time.Unix(1e9, 0)
	rounds := planner.Settle(load(doc.Root(), "property stonith-enabled=false\n"+text), now, 5)
	return Read(load(rounds[len(rounds)-1].Execution.CIB, change), now)
}

func TestPlannedChecks(t *testing.T) {
	const site = `primitive disk ocf:systole:drbd
clone disks disk meta promotable=true same-files=only
location primary disks role=Promoted 100: a
primitive web ocf:systole:apache
primitive vip ocf:systole:IPaddr2
group site web vip meta same-files="only /etc/apache2" ordered=false
colocation with inf: site disks:Promoted
primitive fence stonith:fence_dummy
`
	const onB, onC = "b:site=a b:web b:vip", "c:site=a c:web c:vip"
	for change, want := range map[string]string{
		"node 3: c attributes standby=on":                                    onB + " " + onC,
		"node 3: c attributes witness=true resource-discovery-enabled=false": onB,
		"node 3: c attributes maintenance=true":                              onB,
		"location l site -inf: c":                                            onB,
		"location l disks -inf: c":                                           onB,
		"location l disks role=Promoted -inf: c":                             onB,
		"location l vip -inf: c":                                             onB + " c:site=a c:web",
		"property maintenance-mode=true":                                     "",
		"rsc_defaults is-managed=false":                                      "",
		"property symmetric-cluster=false":                                   "",
		"primitive new ocf:systole:Dummy":                                    onB + " " + onC,
		"location l site -inf: c\nprimitive web ocf:systole:apache meta same-files=/etc/ssl":                                 "b:site=a b:web=a b:web b:vip",
		"node 1: a attributes s=1\nnode 2: b attributes s=1\nlocation l site resource-discovery=exclusive rule 0: defined s": onB,
	} {
		c := running(t, site, change)
		var got []string
		for _, node := range []string{"a", "b", "c"} {
			for _, d := range c.Tasks(node) {
				task := node + ":" + d.Resource
				if d.Check == Files {
					task += "=" + d.Peer
				}
				got = append(got, task)
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %s, want %s", change, got, want)
		}
	}
}

func TestValidationTimeout(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"op start timeout=90s":        resources.DefaultTimeout,
		"op validate-all timeout=90s": 90 * time.Second,
		"op validate-all timeout=5s":  resources.DefaultTimeout,
		"\nop_defaults timeout=600s":  resources.DefaultTimeout,
	} {
		c := running(t, "primitive web ocf:other:web "+text+"\nlocation here web 100: a", "")
		if got := c.Tasks("b")[0].Op.Timeout; got != want {
			t.Errorf("%q: got %v, want %v", text, got, want)
		}
	}
}

func TestJudge(t *testing.T) {
	c := running(t, `primitive disk ocf:systole:drbd
clone disks disk meta promotable=true
location primary disks role=Promoted 100: a
primitive data ocf:systole:Filesystem params directory=/srv/site
primitive web ocf:systole:nginx
primitive vip ocf:systole:IPaddr2 params ip=10.0.0.1
primitive vip6 ocf:systole:IPaddr2 params ip=fd00:0::1
group site data web vip vip6 meta ordered=false
colocation with inf: site disks:Promoted
primitive san ocf:systole:Filesystem params directory=/san
primitive pg ocf:other:pgsql
primitive proxy ocf:systole:nginx
order o Mandatory: san pg proxy
primitive lone ocf:other:thing
location here { san pg proxy lone } 100: a
`, "")
	m := Machine{
		Native:  func(id resources.AgentID) bool { return id.Provider == "systole" },
		Resolve: strings.NewReplacer("/etc/link", "/srv/site").Replace,
		Exists:  func(path string) bool { return path == "/etc/nginx.conf" },
	}
	tasks := map[string]Task{}
	for _, d := range c.Tasks("b") {
		tasks[d.Resource] = d
	}
	for _, row := range []struct {
		resource string
		code     resources.Code
		message  string
		want     Verdict
	}{
		{"web", 0, "", Passed},
		{"web", 1, `unknown directive "lisen" in /etc/nginx.conf:3`, Faulty},
		{"web", 1, `open() "/srv/site/log" failed`, NotChecked},
		{"web", 1, `open() "/srv/site2/log" failed`, Faulty},
		{"web", 1, `cannot load certificate "/etc/link/cert.pem"`, NotChecked},
		{"web", 1, "bind() to 10.0.0.1:80 failed", NotChecked},
		{"web", 1, "bind() to [fd00::1]:80 failed", NotChecked},
		{"web", 1, "bind() to 10.0.0.11:80 failed", Faulty},
		{"data", 5, "/dev/drbd0: no such device", NotChecked},
		{"san", 5, "/dev/sdb: no such device", Faulty},
		{"vip", 1, "no device has a direct route to 10.0.0.1", Faulty},
		{"pg", 6, "no data directory", NotChecked},
		{"pg", 5, "no configuration", NotChecked},
		{"pg", 5, "couldn't find command: /usr/bin/pg_ctl", Faulty},
		{"proxy", 1, `open() "/run/pg/upstream" failed`, NotChecked},
		{"proxy", 1, `unknown directive "lisen" in /etc/nginx.conf:3`, Faulty},
		{"lone", 6, "", Faulty},
		{"lone", 3, "usage", NotChecked},
	} {
		got := c.Judge(tasks[row.resource], resources.Result{Code: row.code, Reason: row.message}, m)
		if got.Verdict != row.want || got.Resource != row.resource {
			t.Errorf("%+v: got %+v", row, got)
		}
	}
}

func FuzzParsePattern(f *testing.F) {
	for _, seed := range []string{"/etc/php/*/", "etc", "/a/../", "/a/[!b]", "/a/[", "/a/{b,c}", `/a\`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		pattern, err := ParsePattern(text)
		if err != nil {
			return
		}
		if again, err := ParsePattern(pattern); err != nil || again != pattern {
			t.Errorf("%q is %q, and then %q, %v", text, pattern, again, err)
		}
		if !(FileList{Patterns: []string{text}}).Touches(pattern + "/below") {
			t.Errorf("%q does not cover what is below it", text)
		}
	})
}

func FuzzMentions(f *testing.F) {
	f.Add(`bind() to [::1]:80 failed in "/etc/a b":3.`)
	f.Fuzz(func(t *testing.T, text string) {
		text += " '/srv/x' 10.0.0.1:80"
		paths := pathsIn(text)
		addresses := addressesIn(text)
		if !path.IsAbs(paths[0]) || paths[len(paths)-1] != "/srv/x" || addresses[len(addresses)-1].String() != "10.0.0.1" {
			t.Errorf("%q: got %q and %v", text, paths, addresses)
		}
	})
}
