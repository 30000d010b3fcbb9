package fencesetup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/service/cluster"
	"systole/crm/service/secret"
)

const (
	unfenced = "resource site {\n    handlers { fence-peer \"/x {;\"; }\n    disk { fencing resource-only; } # fencing none;\n}\n"
	mirrored = "primitive disk ocf:systole:drbd params drbd_resource=site\n"
	proxmox  = "proxmox ip=pve username=fence"
)

// world is a pair with a mirror, its hypervisor, and its administrator.
type world struct {
	configuration string
	voters        int
	list          string
	state         map[string]string // files, secrets, and what the kernels use
	// lostIn counts the requests down to the one that has its effect, but whose answer is lost.
	lostIn int
}

func newWorld() *world {
	return &world{configuration: mirrored, voters: 2, list: "100,a\n101,web2.example.org\n102,ab\n", state: map[string]string{
		"a/site.res": unfenced, "b/site.res": unfenced, "a live": unfenced, "b live": unfenced, "fence-a": "old",
	}}
}

func (w *world) answer() error {
	if w.lostIn--; w.lostIn == 0 {
		return errors.New("lost")
	}
	return nil
}

func (w *world) put(key, value string) error {
	if w.state[key] = value; value == "" {
		delete(w.state, key)
	}
	return w.answer()
}

func (w *world) Ask(_ context.Context, _ string, q Question) (Answer, error) {
	if q.Action != "metadata" {
		return Answer{Output: w.list, Off: q.Params["plug"] == "102"}, w.answer()
	}
	parameters := ""
	for name := range strings.FieldsSeq("ip username plug lanplus pve_node_auto vmtype") {
		parameters += `<parameter name="` + name + `"><content type="string"/></parameter>`
	}
	return Answer{Output: `<resource-agent name="x"><parameters>` + parameters + `</parameters><actions/></resource-agent>`}, nil
}

func (w *world) Read(_ context.Context, node, path string) (string, error) {
	return w.state[node+path], nil
}

func (w *world) Write(_ context.Context, node string, e Edit) error {
	return w.put(node+e.Path, e.After)
}

func (w *world) Run(_ context.Context, node string, s Script) (string, error) {
	switch file := w.state[node+"/site.res"]; s.Name {
	case "hostname":
		return map[string]string{"a": "web1", "b": "Web2"}[node], nil
	case "mirror-show":
		return strings.Join([]string{"8.4.11", file, "# defined at /site.res:1\n", w.state[node+" live"]}, "\x00"), nil
	case "mirror-adjust":
		return "", w.put(node+" live", file)
	case "watchdog-drivers":
		return "softdog", nil
	case "reload-result":
		return "success", nil
	}
	return "", w.answer()
}

func (w *world) Get(_ context.Context, k secret.Key) (secret.Value, error) {
	if w.state[k.Resource] == "" {
		return secret.Value{}, &api.Error{Code: api.CodeNoSuch}
	}
	return secret.Value{Value: []byte(w.state[k.Resource])}, nil
}

func (w *world) Set(_ context.Context, c secret.Change) (secret.Spread, error) {
	return secret.Spread{}, w.put(c.Resource, string(c.Value))
}

func (w *world) cib(context.Context) (*cib.CIB, error) {
	empty := cib.Empty()
	draft := clitext.NewDraft(empty.Configuration())
	if err := draft.Load("node a\nnode b\n"+w.configuration, clitext.LoadUpdate); err != nil {
		return nil, err
	}
	return cib.FromRoot(empty.Root().WithChildren(draft.Configuration(), cib.New("status")))
}

// unattended answers nothing but the password.
type unattended struct{}

func (unattended) Ask(string, string) string                     { return "" }
func (unattended) Password(string, bool) (cluster.Secret, error) { return []byte("new"), nil }
func (unattended) Print(string)                                  {}

func (w *world) setUp(t *testing.T, command string, commit func() error) (*Plan, error) {
	words := strings.Fields(command)
	kind, err := Find(words[0])
	if err != nil {
		return nil, err
	}
	p, err := Make(t.Context(),
		Request{Kind: kind, Args: words[1:], Nodes: []string{"a", "b"}, Voters: w.voters, CIB: w.cib, Machines: w, Secrets: w, Person: unattended{}})
	if err != nil {
		return nil, err
	}
	return p, p.Apply(t.Context(), func(context.Context) error { return commit() })
}

func TestEverythingIsReadyBeforeTheCommit(t *testing.T) {
	w := newWorld()
	fenced := strings.Replace(unfenced, "resource-only", fencedPolicy, 1)
	want := map[string]string{"a/site.res": fenced, "b/site.res": fenced, "a live": fenced, "b live": fenced, "fence-a": "new", "fence-b": "new"}
	expect := func(changes int, outcome error) {
		t.Helper()
		var atCommit map[string]string
		p, err := w.setUp(t, proxmox, func() error {
			atCommit = maps.Clone(w.state)
			return outcome
		})
		if err != outcome || !maps.Equal(atCommit, want) || !maps.Equal(w.state, want) {
			t.Fatalf("%v: %q, then %q", err, atCommit, w.state)
		}
		if len(p.Changes()) != changes || p.Devices[0].params["plug"] != "100" || p.Devices[1].params["plug"] != "101" {
			t.Errorf("%q, %v", p.Changes(), p.Devices)
		}
	}
	expect(4, ErrUncertain)
	expect(0, nil)
	w.state["b live"] = unfenced
	expect(1, nil)
}

func TestAnyFailureIsUndone(t *testing.T) {
	for _, command := range []string{proxmox, "witness"} {
		for lost := 1; ; lost++ {
			w := newWorld()
			w.configuration += "property have-watchdog=true"
			w.voters, w.lostIn = 3, lost
			_, err := w.setUp(t, command, w.answer)
			if w.lostIn > 0 {
				if err != nil || lost < 10 {
					t.Errorf("%s makes %d requests: %v", command, lost-1, err)
				}
				break
			}
			if err == nil || !maps.Equal(w.state, newWorld().state) {
				t.Errorf("%s, request %d: %v: %q", command, lost, err, w.state)
			}
		}
	}
}

func TestRefusals(t *testing.T) {
	for _, c := range []struct{ command, configuration, list, want string }{
		{command: "xen", want: "use one of ipmi"},
		{command: "ipmi username=x", want: "a.ip is missing"},
		{command: "ipmi username=x ip=bmc", want: "the same machine"},
		{command: proxmox + " c.plug=1", want: `no node "c"`},
		{command: proxmox + " ip=other", want: "given twice"},
		{command: proxmox + " a.ip=https://root:sesame@pve/", want: "only a host name"},
		{command: proxmox + " b.ip=pve:8006", want: "ipport="},
		{command: proxmox + " sesame", want: "setting 3 is not"},
		{command: proxmox + " a.password=sesame", want: "--password-file"},
		{command: proxmox + " pcmk_host_list=a", want: "cannot be set here"},
		{command: proxmox + " plugg=1", want: "did you mean plug?"},
		{command: proxmox + " b.plug=100", want: "the same machine"},
		{command: proxmox + " b.plug=102", want: "reports that b is off"},
		{command: proxmox, list: "100,a\n101,b-old\n", want: "no machine named b, only 100 (a), 101 (b-old); choose one with b.plug="},
		{command: proxmox, list: "100,a.test\n101,a.live\n", want: "several machines named a"},
		{command: proxmox, list: "\n", want: "permissions"},
		{command: proxmox, configuration: "primitive fence-a ocf:systole:Dummy", want: "not a fence device"},
		{command: proxmox, configuration: "primitive pdu stonith:fence_apc\nfencing_topology a: pdu", want: "would never be used"},
		{command: "witness", configuration: "primitive pdu stonith:fence_apc", want: "stop pdu first"},
		{command: "witness", configuration: "property no-quorum-policy=ignore", want: "never reset itself"},
		{command: "witness", want: "not every node feeds a watchdog"},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld()
			w.configuration += c.configuration
			w.voters = 3
			if c.list != "" {
				w.list = c.list
			}
			_, err := w.setUp(t, c.command, w.answer)
			if output := fmt.Sprint(err); !strings.Contains(output, c.want) || strings.Contains(output, "sesame") || !maps.Equal(w.state, newWorld().state) {
				t.Errorf("%s: %v, want %q; %q", c.command, err, c.want, w.state)
			}
		})
	}
}

func TestPolicyIsAddedToAnyFile(t *testing.T) {
	const handler = `common { handlers { fence-peer "x"; } } `
	for _, c := range []struct{ version, file, want string }{
		{"8.4", handler + `resource "r" { disk /dev/x; }`, handler + `resource "r" { disk { fencing resource-and-stonith; } disk /dev/x; }`},
		{"9.2", handler + `resource q { net { fencing dont-care; } } resource r { net { } }`,
			handler + `resource q { net { fencing dont-care; } } resource r { net { fencing resource-and-stonith; } }`},
		{"8.4", `common { disk { fencing resource-and-stonith; } } resource r { }`, `common { disk { fencing resource-and-stonith; } } resource r { ` +
			`handlers { after-resync-target "/usr/sbin/drbd-unfence-peer"; fence-peer "/usr/sbin/drbd-fence-peer --timeout 720h"; } }`},
	} {
		_, missing := side{version: c.version, dump: c.file}.missingOptions("r")
		for _, o := range missing {
			c.file, _ = o.setIn(c.file, "r")
		}
		if got := strings.Join(strings.Fields(c.file), " "); got != c.want {
			t.Errorf("got  %s\nwant %s", got, c.want)
		}
	}
}

func TestDaemonKeepsEditsAndSwitchesNothing(t *testing.T) {
	s := &Server{Log: slog.New(slog.DiscardHandler)}
	path := filepath.Join(t.TempDir(), "site.res")
	if err := os.WriteFile(path, []byte("edited"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := s.write(t.Context(), rawEdit{path, []byte("old"), []byte("new")}); err == nil {
		t.Error("an edit was overwritten")
	}
	_, err := s.write(t.Context(), rawEdit{path, []byte("edited"), []byte("new")})
	if info, _ := os.Stat(path); err != nil || info.Mode() != 0o600 {
		t.Errorf("%v: the mode is %v", err, info.Mode())
	}
	if _, err := s.ask(t.Context(), Question{Action: "off"}); err == nil {
		t.Error("off counts as a question")
	}
}

func FuzzResourceFile(f *testing.F) {
	f.Add(unfenced)
	f.Add("} resource site { ; {")
	f.Fuzz(func(t *testing.T, text string) {
		o := option{"disk", "fencing", fencedPolicy}
		once, err := o.setIn(text, "site")
		if twice, _ := o.setIn(once, "site"); err == nil && twice != once {
			t.Errorf("%q becomes %q, and then %q", text, once, twice)
		}
	})
}

func FuzzSettingsAndList(f *testing.F) {
	f.Add("a.example.ip=x\naction=off")
	f.Add("100,a\r\n,\n")
	f.Fuzz(func(t *testing.T, text string) {
		all, _ := Kinds[0].parse([]string{text}, []string{"a.example"})
		for name, value := range all["a.example"] {
			if strings.Contains(name+value, "\n") || IsSecret(name, value) {
				t.Errorf("%q=%q", name, value)
			}
		}
		for _, m := range parseList(text) {
			if m.plug == "" || strings.ContainsAny(m.plug, ",\n") {
				t.Errorf("the plug %q", m.plug)
			}
		}
	})
}
