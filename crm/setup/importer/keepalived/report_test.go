package keepalived_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"systole/crm/setup/importer"
	"systole/crm/setup/importer/importertest"
	"systole/crm/setup/importer/keepalived"
)

// What only one director has is kept for it or reported, whichever file comes first.
func TestOnlyOneFileHasIt(t *testing.T) {
	second := "vrrp_instance W {\n interface eth5\n virtual_ipaddress {\n 10.5.0.1\n}\n}\n"
	checked := func(first, second string) string {
		return service("real_server 10.0.0.10 80 {\n"+first+"\n}", second)
	}
	const check = "TCP_CHECK {\n}"
	for name, c := range map[string]struct {
		a, b string
		want []string
	}{
		"address": {director("virtual_ipaddress {\n 10.7.0.1 dev eth7\n}"), director(""), []string{
			"group VI_1 VI_1-vip meta", "inf: VI_1-vip-2 VI_1$", "VI_1-vip-2 resource-discovery=never rule -inf: #uname ne a$", "critical=false", "changed +10.7.0.1"}},
		"instance of a sync group": {"vrrp_sync_group G {\n group {\n W\n VI_1\n}\n}\n" + second + director(""), director(""), []string{
			"group G G-vip meta", "G 100: b", "G-vip-2 resource-discovery=never rule -inf: #uname ne a$", "#uname eq a and link-eth5 eq 0", "changed +10.5.0.1"}},
		"router of the same name": {director("virtual_router_id 1"), strings.Replace(director("virtual_router_id 2"), "2.10", "2.20", 1), []string{
			`group VI_1-\d `, "rule -inf: #uname ne a$", "rule -inf: #uname ne b$", "a different virtual router"}},
		"notify_down":         {service("", "notify_down /bin/x"), service("", ""), []string{"(changed|not supported) +notify_down"}},
		"quorum_up":           {service("quorum_up /bin/x", ""), service("", ""), []string{"(changed|not supported) +quorum_up"}},
		"sorry_server":        {service("sorry_server 127.0.0.1 80", ""), service("", ""), []string{"(changed|not supported) +sorry_server"}},
		"inhibit_on_failure":  {service("", "inhibit_on_failure"), service("", ""), []string{"(changed|not supported) +inhibit_on_failure"}},
		"other than default":  {service("delay_loop 6", check), service("", check), []string{"(changed|not supported) +delay_loop"}},
		"check of one server": {checked(check, check), checked(check, ""), []string{"(changed|not supported) +TCP_CHECK"}},
		"timeouts":            {"global_defs {\n lvs_timeouts tcp 9\n}\n" + service("", ""), service("", ""), []string{"changed +lvs_timeouts"}},
	} {
		t.Run(name, func(t *testing.T) {
			a := keepalived.Source{File: importer.File{Name: "a.conf", Text: c.a}, Node: "a"}
			b := keepalived.Source{File: importer.File{Name: "b.conf", Text: c.b}, Node: "b"}
			for _, r := range []importer.Result{keepalived.Import(a, b), keepalived.Import(b, a)} {
				importertest.Check(t, r, a.File, b.File)
				importertest.Expect(t, r, c.want...)
			}
		})
	}
}

// A line is judged by its value: one without an effect is not needed, and one with an effect never is.
func TestValues(t *testing.T) {
	global := func(line string) string { return "global_defs {\n" + line + "\n}\n" }
	for text, want := range map[string]string{
		director("no_accept"):                        "not supported +no_accept",
		global("vrrp_strict"):                        "changed +vrrp_strict",
		global("vrrp_startup_delay 30"):              "changed +vrrp_startup_delay",
		global("vrrp_startup_delay 0"):               "not needed +vrrp_startup_delay",
		global("vrrp_notify_priority_changes true"):  "changed +vrrp_notify",
		global("vrrp_notify_priority_changes false"): "not needed +vrrp_notify",
		director("virtual_rules {\n}"):               "not needed +virtual_rules",
		director(`notify_master ""`):                 "not needed +notify_master",
		service(`quorum_up ""`, ""):                  "not needed +quorum_up",
		service("syn_proxy", ""):                     "not supported +syn_proxy",
		service("", "TCP_CHECK {\nfwmark 0\n}"):      "not needed +fwmark",
		service("", "TCP_CHECK {\nbindto ::\n}"):     "not needed +bindto",
		"SSL {\n}\n":                                 "not needed +SSL",
		"interface_up_down_delays {\neth0 0\n}\n":    " 0 not supported",
		"interface_up_down_delays {\neth0 0 2\n}\n":  "not supported +eth0",
	} {
		importertest.Expect(t, keepalived.Import(keepalived.Source{File: importer.File{Name: "conf", Text: text}, Node: "a"}), want)
	}
}

// keepalived ignores a script that it cannot run, and the cluster does not.
func TestScriptsThatCannotRun(t *testing.T) {
	open := func(_, name string) ([]importer.File, error) {
		if name != "/etc/keepalived/check.sh" {
			return nil, os.ErrNotExist
		}
		return []importer.File{{Name: name, NotExecutable: true}}, nil
	}
	for command, want := range map[string]string{
		"/etc/keepalived/check.sh":         "is not executable.*keepalived ignores",
		"/bin/sh /etc/keepalived/check.sh": "!executable",
		"/etc/keepalived/gone.sh":          "was not found.*keepalived ignores",
		"/usr/bin/pgrep keepalived":        "seems to depend on keepalived",
	} {
		f := importer.File{Name: "conf", Text: "vrrp_script up {\n script \"" + command + "\"\n}\n" + director("track_script {\n up\n}")}
		importertest.Expect(t, keepalived.Import(keepalived.Source{File: f, Node: "a", Open: open}), want)
	}
}

func TestGuessedInclude(t *testing.T) {
	open := func(_, _ string) ([]importer.File, error) {
		return []importer.File{{Name: "vips.conf", Text: director(""), Guessed: true}}, nil
	}
	r := keepalived.Import(keepalived.Source{File: importer.File{Name: "conf", Text: "include /opt/vips.conf"}, Open: open})
	importertest.Expect(t, r, "changed +include", "vips.conf was read")
}

// A few lines must not stand for work without end.
func TestLimits(t *testing.T) {
	var files []importer.File
	for i := range 30 {
		files = append(files, importer.File{Name: fmt.Sprint(i), Text: "include *"})
	}
	r := keepalived.Import(keepalived.Source{File: files[0], Open: func(_, _ string) ([]importer.File, error) { return files[:12], nil }})
	if r.Err == nil || !strings.Contains(r.Err.Error(), "100000 files") {
		t.Errorf("files that include each other: %v", r.Err)
	}
	text := "virtual_server_group g {\n~SEQ(N, 250) 10.1.${N}.1-254 80\n}\nvirtual_server group g {\n~SEQ(N, 20) real_server 10.0.0.${N} 80 { }\n}\n"
	importertest.Expect(t, keepalived.Import(keepalived.Source{File: importer.File{Name: "conf", Text: text}}), "200000 services and real servers")
}
