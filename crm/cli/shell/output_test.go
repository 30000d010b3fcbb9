package shell

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/crm/api/exit"
	"systole/crm/cli"
)

// mute are, by level, the commands that neither change the configuration nor show anything, or whose output
// is a document with a form of its own.
var mute = map[string]string{
	"":          "monitor report completion generate complete",
	"cib":       "new use reset delete import cibstatus",
	"cluster":   "init form token join leave remove rotate-keys backup restore recover address start stop restart enable disable run wait_for_startup copy drill",
	"configure": "save refresh schema",
	"console":   "passwd",
	"database":  "rebuild",
	"import":    "keepalived ldirectord ipvsadm piranha haresources cib",
	"lvs":       "save restore zero feed tell",
	"node":      "fence clearstate",
	"options":   "set sort-elements wait force",
	"ra":        "validate",
	"resource":  "restart cleanup refresh reload secret",
	"site":      "import backup restore https schedule",
	"template":  "lvs-dr lvs-dr-ipv6 lvs-nat lvs-nat-one-network lvs-tun ha-lamp work",
}

// TestShowingCommandsHaveJSON: whoever adds a command says what it shows.
func TestShowingCommandsHaveJSON(t *testing.T) {
	for path, c := range leaves(tree()) {
		level := strings.Join(c.parent.path(), " ")
		if c.Shows == nil && !c.Changes && !slices.Contains(strings.Fields(mute[level]), strings.Fields(c.Name)[0]) {
			t.Errorf("crm %s: a command that shows something has shows in place of run, which gives it -o json", path)
		}
	}
}

// samples are arguments for commands that need some.
var samples = map[string]string{
	"cluster link": "list", "explain": "vip", "analyze failures": "--file ../../view/display/testdata/well.xml", "site ticket": "show gold", "configure show": "vip",
	"resource meta": "off show target-role", "resource param": "vip show ip", "resource utilization": "free show cpu",
	"resource failcount": "sick show alpha", "resource constraints": "vip", "resource operations": "sick", "resource locate": "web",
	"node show": "alpha", "node attribute": "alpha show rack", "node status-attr": "alpha show pingd", "node utilization": "beta show cpu",
	"ra list": "ocf systole", "ra providers": "Dummy", "ra info": "ocf:systole:Dummy", "template show": "ha-lamp", "cib diff": "s", "database compare": "vip",
}

// TestJSON runs every showing command on a file: what it prints is JSON without null.
func TestJSON(t *testing.T) {
	dir := t.TempDir()
	doc, err := os.ReadFile("../../view/display/testdata/mixed.xml")
	if err != nil {
		t.Fatal(err)
	}
	doc = bytes.Replace(doc, []byte(`<node id="2" uname="beta"/>`), []byte(`<node id="2" uname="beta"><utilization id="u"><nvpair id="u1" name="cpu" value="4"/></utilization></node>`), 1)
	for _, name := range []string{"cib.xml", "shadow.s"} {
		if err := os.WriteFile(filepath.Join(dir, name), doc, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	env := map[string]string{"CIB_file": filepath.Join(dir, "cib.xml"), "CIB_shadow_dir": dir, "HA_RSCTMP": dir, "PATH": os.Getenv("PATH")}
	for path, c := range leaves(tree()) {
		if c.Shows == nil || path == "lvs list" || path == "cluster standalone" { // the machine's own table and store
			continue
		}
		var out, errs bytes.Buffer
		stdio := &cli.IO{In: strings.NewReader(""), Out: &out, Err: &errs, Name: "crm", Env: func(name string) string { return env[name] }}
		args := slices.Concat(strings.Fields(path), strings.Fields(samples[path]), []string{"-o", "json"})
		switch code := exit.Code(Run(t.Context(), tree(), stdio, args)); {
		case code == exit.Disconnect: // a file has no daemon to ask
		case !json.Valid(out.Bytes()) || bytes.Contains(out.Bytes(), []byte("null")):
			t.Errorf("crm %s: status %d\n%s%s", strings.Join(args, " "), code, out.String(), errs.String())
		}
	}
}

func TestPresented(t *testing.T) {
	type inner struct {
		Name  string
		Value string
	}
	type outer struct {
		List  []inner
		None  []string
		Map   map[string]string
		Any   any
		Ptr   *inner
		Time  time.Time
		quiet []int
	}
	east := time.FixedZone("", 3600)
	given := outer{
		List: []inner{{"admin_password", "x"}, {"ip", "192.0.2.1"}, {"api_token", "lrm://"}}, Map: map[string]string{"Passwd": "x", "zone": "north"},
		Any: []string(nil), Ptr: &inner{"secret", "x"}, Time: time.Date(2026, 1, 1, 1, 0, 0, 0, east), quiet: []int{1},
	}
	got := normalizeForJSON(reflect.ValueOf(given)).Interface().(outer)
	want := outer{
		List: []inner{{"admin_password", "******"}, {"ip", "192.0.2.1"}, {"api_token", "lrm://"}}, None: []string{}, Map: map[string]string{"Passwd": "******", "zone": "north"},
		Any: []string{}, Ptr: &inner{"secret", "******"}, Time: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), quiet: []int{1},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
	if given.List[0].Value != "x" || given.Map["Passwd"] != "x" || given.Ptr.Value != "x" {
		t.Error("what was given has changed")
	}
}
