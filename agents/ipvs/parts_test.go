package ipvs

import (
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"systole/agents/ipvs/config"
	"systole/agents/ipvs/control"
	"systole/agents/ipvs/director"
	"systole/resources"
)

func TestReadFeed(t *testing.T) {
	var tables []map[string]director.Weight
	read := func(text string) error {
		tables = nil
		return readFeed(strings.NewReader(text), func(m map[string]director.Weight) { tables = append(tables, m) })
	}
	if err := read("a drain\nb 5\nc -\n\nb 0\n\nhalf 1\n"); err != nil {
		t.Fatal(err)
	}
	want := []map[string]director.Weight{{"a": {Drain: true}, "b": {Set: true, N: 5}, "c": {}}, {"b": {Set: true}}}
	if d := cmp.Diff(want, tables); d != "" {
		t.Errorf("want -, got +:\n%s", d)
	}
	for _, bad := range []string{"a\n", "a b c\n", "a -1\n", "a 65536\n", "a x\n"} {
		if read(bad) == nil {
			t.Errorf("%q was taken", bad)
		}
	}
}

func FuzzReadFeed(f *testing.F) {
	f.Add("web-1 drain\nweb-2 -\n\n")
	f.Add("a 65535\n\n\nb 0\n\n")
	f.Add("a  7\t\n\r\n\n")
	f.Fuzz(func(t *testing.T, text string) {
		readFeed(strings.NewReader(text), func(m map[string]director.Weight) {
			for node, w := range m {
				if node == "" || w.N < 0 || w.N > 65535 || w.Set && w.Drain {
					t.Errorf("%q: node %q has %+v", text, node, w)
				}
			}
		})
	})
}

// A promotion does not wait for its score: what depends on it would wait too.
func TestScore(t *testing.T) {
	for _, c := range []struct {
		st    control.Status
		delay time.Duration
		want  string
	}{
		{control.Status{Role: control.Standby, Promotable: true}, 0, "100 after 0s"},
		{control.Status{Role: control.Active, Promotable: true}, promotedDelay, "105 after 1s"},
		{control.Status{Role: control.Active}, 0, ""},
	} {
		got := ""
		i := instance{scoreDelay: c.delay, cfg: Config{Score: func(_ context.Context, _ resources.Op, score int, delay time.Duration) error {
			got = fmt.Sprintf("%d after %v", score, delay)
			return nil
		}}}
		if note := i.setScore(t.Context(), c.st); note != "" || got != c.want {
			t.Errorf("%+v: score %q, note %q; want %q", c.st, got, note, c.want)
		}
	}
}

func TestWantedSettings(t *testing.T) {
	for _, c := range []struct {
		text string
		sync bool
		want []string
	}{
		{"virtual tcp 192.0.2.10:80 forward=dr; real 10.0.0.1", false, nil},
		{"virtual tcp 192.0.2.10:80; real 10.0.0.1", false, []string{"net.ipv4.conf.all.accept_redirects=0", "net.ipv4.ip_forward=1", "net.ipv4.conf.eth0.send_redirects=0", "net.ipv4.conf.eth0/5.send_redirects=0"}},
		{"virtual tcp [2001:db8::1]:80; real fd00::1", false, []string{"net.ipv6.conf.eth0.accept_ra=2", "net.ipv6.conf.all.forwarding=1"}},
		{"virtual tcp 192.0.2.10:80 forward=dr persistent=9; real 10.0.0.1", true, []string{"net.ipv4.vs.expire_quiescent_template=1", "net.ipv4.vs.backup_only=1", "net.ipv4.vs.sync_threshold=2 50"}},
		{"sysctl net.ipv4.vs.sync_threshold='3 10'", true, []string{"net.ipv4.vs.backup_only=1", "net.ipv4.vs.sync_threshold=3 10"}}, // ours gives way
	} {
		cfg, err := config.Parse(c.text, config.Defaults{})
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, s := range wantedSettings(cfg, c.sync, []string{"eth0", "eth0.5"}, []setting{{redirects4, "0"}}, []setting{{"net/ipv6/conf/eth0/accept_ra", "2"}}, func(string) bool { return false }) {
			got = append(got, dotted(s.path)+"="+s.value)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s, sync %v: %v, want %v", c.text, c.sync, got, c.want)
		}
	}
	got := wantedSettings(config.Config{}, false, nil, nil, nil, func(string) bool { return true })
	if want := []setting{{"net/ipv4/vs/conn_reuse_mode", "3"}, {"net/ipv4/vs/expire_nodest_conn", "1"}}; !slices.Equal(got, want) {
		t.Errorf("where the kernel has them: %v, want %v", got, want)
	}
}

// Linux 6.18: ip_forward=1 sets accept_redirects to 0, ip_forward=0 to 1, also where it was 0.
func TestRedirectsComeBackLast(t *testing.T) {
	order := restoreOrder(map[string]string{redirects4: "0", forwarding4: "0", "net/ipv4/vs/backup_only": "0"})
	if slices.Index(order, redirects4) < slices.Index(order, forwarding4) {
		t.Errorf("undone in the order %v", order)
	}
}

func TestParameters(t *testing.T) {
	const some = "virtual tcp 192.0.2.10:80; real 10.0.0.1"
	for _, c := range []struct {
		name   string
		params map[string]string
		want   string // "" is right
	}{
		{"services", map[string]string{"services": some}, ""},
		{"sync alone", map[string]string{"sync_interface": "eth1"}, ""},
		{"nothing", nil, "has neither virtual services"},
		{"both", map[string]string{"services": some, "config": "/x"}, "set config or services, not both"},
		{"no file", map[string]string{"config": "/no/such/file"}, "parameter config: stat /no/such/file"},
		{"fault", map[string]string{"services": "real 10.0.0.1"}, "parameter services: line 1:"},
		{"check", map[string]string{"services": some, "check_defaults": "speed=1"}, "parameter check_defaults:"},
		{"sorry", map[string]string{"services": some, "sorry": "here"}, "parameter sorry:"},
		{"id", map[string]string{"services": some, "sync_interface": "eth1", "sync_id": "256"}, "between 0 and 255"},
		{"group", map[string]string{"services": some, "sync_interface": "eth1", "sync_group": "10.0.0.1"}, "multicast"},
		{"maxlen", map[string]string{"services": some, "sync_interface": "eth1", "sync_maxlen": "70000"}, "sync_maxlen"},
		{"two families with sync", map[string]string{"services": "virtual tcp 192.0.2.10:80 forward=tun; real fd00::1", "sync_interface": "eth1"}, "must be in the same address family"},
		{"two families", map[string]string{"services": "virtual tcp 192.0.2.10:80 forward=tun; real fd00::1"}, ""},
	} {
		refusal := resources.ErrConfigured
		if c.name == "no file" { // another node may have it
			refusal = resources.ErrInstalled
		}
		res := New(Config{Dir: t.TempDir()}).Execute(t.Context(), resources.Op{Resource: "r", Action: resources.ActionValidateAll, Params: c.params})
		if (res.Code == resources.OK) != (c.want == "") || !strings.Contains(res.Reason, c.want) || c.want != "" && res.Code != refusal {
			t.Errorf("%s: code %d, %q; want %q", c.name, res.Code, res.Reason, c.want)
		}
	}
}

// Where nothing was started, a probe and a stop need neither kernel nor process.
func TestNothingThere(t *testing.T) {
	a := New(Config{Dir: t.TempDir()})
	op := resources.Op{Resource: "r", Action: resources.ActionMonitor, Params: map[string]string{"services": "virtual tcp 192.0.2.10:80; real 10.0.0.1"}}
	if res := a.Execute(t.Context(), op); res.Code != resources.NotRunning {
		t.Errorf("probe: %+v", res)
	}
	op.Action, op.Params = resources.ActionStop, nil
	if res := a.Execute(t.Context(), op); res.Code != resources.OK {
		t.Errorf("stop: %+v", res)
	}
}

func TestLateAnswerWithinTheTimeout(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	listener, err := net.Listen("unix", control.Socket(dir, "r"))
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go control.Serve(listener, func(r control.Request) control.Answer {
		if r.Do == control.Configure {
			<-time.After(11 * time.Second)
		}
		return control.Answer{Status: &control.Status{}}
	})
	op := resources.Op{Resource: "r", Action: resources.ActionReload, Params: map[string]string{"sync_interface": "eth1"}}
	for timeout, want := range map[time.Duration]resources.Status{time.Minute: resources.StatusDone, 100 * time.Millisecond: resources.StatusTimeout} {
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		res := New(Config{Dir: dir}).Execute(ctx, op)
		cancel()
		if res.Status != want || (res.Code == resources.OK) != (want == resources.StatusDone) {
			t.Errorf("with a timeout of %v: %+v", timeout, res)
		}
	}
}

func TestMetadata(t *testing.T) {
	m, err := resources.ParseMetadata(Metadata.XML())
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range config.Options() {
		if !strings.Contains(m.Long, "  "+o.Name+": "+o.Short) {
			t.Errorf("the manual has no option %s of %s", o.Name, o.Line)
		}
	}
}

func TestPaths(t *testing.T) {
	if got := control.Socket("", "a/b"); got != "/run/resource-agents/ipvs-a_b.sock" {
		t.Error(got)
	}
}

// The feed's program is followed, what it reported holds when it ends, and it is started again.
func TestFeed(t *testing.T) {
	if _, err := os.Stat("/bin/sh"); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	tables, states := make(chan map[string]director.Weight), make(chan string)
	ended := make(chan struct{})
	f := feed{
		argv: []string{"/bin/sh", "-c", "echo a drain; echo; echo a $NUMBER; echo"}, env: []string{"NUMBER=5"},
		table: func(m map[string]director.Weight) { send(ctx, tables, m) },
		state: func(s string) { send(ctx, states, s) },
	}
	go func() { defer close(ended); f.run(ctx) }()
	next := func(want director.Weight) {
		t.Helper()
		if s := <-states; s != "connected" {
			t.Fatalf("the state is %q", s)
		}
		if m := <-tables; m["a"] != want {
			t.Fatalf("the table is %v, want %+v", m, want)
		}
	}
	for range 2 {
		next(director.Weight{Drain: true})
		next(director.Weight{Set: true, N: 5})
		if s := <-states; !strings.Contains(s, "remain in effect, and the program will be restarted in") {
			t.Fatalf("after its end: %q", s)
		}
	}
	cancel()
	<-ended
}
