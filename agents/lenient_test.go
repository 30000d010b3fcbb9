package agents

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"systole/agents/dummy"
	"systole/agents/lsb"
	"systole/agents/ocf"
	"systole/resources"
)

// bad are values that are wrong for a content type; a string may be anything, so these
// are wrong for those only that are checked.
var bad = map[resources.ParamType][]string{
	resources.ParamInteger: {"five"}, resources.ParamBoolean: {"maybe"}, resources.ParamTime: {"soon"},
	resources.ParamSelect: {"none of them"}, resources.ParamString: {"192.0.2.300", "a b/(", "-x"},
}

// A value that cannot be right is complained of by validate-all. To a probe and to
// a stop it is not a failure: those would get every node fenced.
func TestWrongParametersRunNowhere(t *testing.T) {
	if testing.Short() {
		t.Skip("a slow test: make suites runs it")
	}
	dir := t.TempDir()
	file := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	// Whatever else runs on this machine is another one's.
	right := map[string]map[string]string{
		"Delay":      {"stopdelay": "0"},
		"Filesystem": {"device": "/dev/" + filepath.Base(dir), "directory": filepath.Join(dir, "mount"), "fstype": "ext4"},
		"IPaddr2":    {"ip": "192.0.2.77"},
		"IPsrcaddr":  {"ipaddress": "192.0.2.77"},
		"Route":      {"destination": "198.51.100.0/24", "device": "none0"},
		"entrance":   {"vip": "192.0.2.77"},
		"check":      {"check": "tcp", "attribute": "x"},
		"exportfs":   {"directory": filepath.Join(dir, "export"), "clientspec": "192.0.2.1", "fsid": "7"},
		"gate":       {"ports": "80", "mount": dir},
		"ipvs":       {"services": "virtual=192.0.2.77:80\n\treal=192.0.2.78:80 gate\n"},
		"mysql":      {"pid": filepath.Join(dir, "mysql.pid"), "datadir": dir},
		"jobs":       {"store": filepath.Join(dir, "jobs")},
		"nginx":      {"configfile": file("nginx.conf", "pid "+dir+"/nginx.pid;\n")},
		"php-fpm":    {"config": file("fpm.conf", "[global]\npid = "+dir+"/fpm.pid\n")},
		"realserver": {"vip": "192.0.2.77"},
		"relay":      {"listen": filepath.Join(dir, "a.sock"), "to": filepath.Join(dir, "b.sock")},
		"track":      {"attribute": "x"},
		"vrrp":       {"addresses": "192.0.2.77", "nic": "none0", "router_id": "1"},
		"website":    {"url": "http://blog.example.org"},
		"wordpress":  {"docroot": dir, "url": "http://blog.example.org", "db_host": "192.0.2.1", "db_name": "a", "db_user": "a", "db_password": "a"},
	}
	r := New(Config{OCF: ocf.Config{Root: dir, RscTmp: dir}, LSB: lsb.Config{Dir: dir}})
	defer r.Close()
	for _, typ := range Native() {
		t.Run(typ, func(t *testing.T) {
			agent, err := r.Lookup(id("ocf:systole:" + typ))
			if err != nil {
				t.Fatal(err)
			}
			doc, _ := agent.MetaData(t.Context())
			meta, err := resources.ParseMetadata(doc)
			if err != nil {
				t.Fatal(err)
			}
			ask := func(action resources.Action, params map[string]string) resources.Result {
				return agent.Execute(t.Context(), resources.Op{Resource: "wrong-" + filepath.Base(dir), Action: action, Params: params})
			}
			if res := ask(resources.ActionMonitor, right[typ]); res.Code != resources.NotRunning {
				t.Skipf("this machine has one that runs: %+v", res)
			}
			for _, p := range meta.Parameters {
				for _, value := range bad[p.Type] {
					params := maps.Clone(right[typ])
					if params == nil {
						params = map[string]string{}
					}
					params[p.Name] = value
					if res := ask(resources.ActionValidateAll, params); p.Type != resources.ParamString &&
						(res.Code != resources.ErrConfigured || !slices.Contains(res.Wrong, p.Name) || !strings.Contains(res.Reason, p.Name)) {
						t.Errorf("validate-all with %s=%q: %+v", p.Name, value, res)
					}
					if res := ask(resources.ActionMonitor, params); res.Code != resources.NotRunning {
						t.Errorf("probe with %s=%q: %+v", p.Name, value, res)
						continue // it might stop something
					}
					if res := ask(resources.ActionStop, params); res.Code != resources.OK {
						t.Errorf("stop with %s=%q: %+v", p.Name, value, res)
					}
				}
			}
			for _, p := range meta.Parameters {
				params := maps.Clone(right[typ])
				delete(params, p.Name)
				if res := ask(resources.ActionMonitor, params); p.Required && res.Code != resources.NotRunning {
					t.Errorf("probe without %s: %+v", p.Name, res)
				}
			}
		})
	}
}

// What runs is found, and stopped, in spite of a wrong value that does not matter for it.
func TestWrongParameterHidesNothing(t *testing.T) {
	a := lenient{Agent: dummy.New("Dummy", dummy.Config{})}
	op := func(action resources.Action, sleep string) resources.Op {
		return resources.Op{Resource: "d", Action: action, Params: map[string]string{"op_sleep": sleep}}
	}
	for _, step := range []struct {
		op   resources.Op
		want resources.Code
	}{
		{op(resources.ActionStart, "soon"), resources.ErrConfigured},
		{op(resources.ActionStart, "0"), resources.OK},
		{op(resources.ActionMonitor, "soon"), resources.OK},
		{op(resources.ActionStop, "soon"), resources.OK},
		{op(resources.ActionMonitor, "0"), resources.NotRunning},
	} {
		if res := a.Execute(t.Context(), step.op); res.Code != step.want {
			t.Errorf("%s with %v: %+v, want %d", step.op.Action, step.op.Params, res, step.want)
		}
	}
}
