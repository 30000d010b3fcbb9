package datasearch

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"systole/agents/support/footprint"
	"systole/agents/systemd"
	"systole/crm/readiness/leftbehind"
)

// host is the machine a, with a peer b. The names of old files begin with "-".
func host(t *testing.T, files ...string) *machine {
	m := &machine{request: request{Node: "a", Peers: []string{"b"}}, root: t.TempDir(), hostname: "a"}
	m.accounts = readAccounts(m)
	for _, name := range files {
		name, isOld := strings.CutPrefix(name, "-")
		must(t, os.MkdirAll(filepath.Dir(m.root+name), 0o755))
		must(t, os.WriteFile(m.root+name, nil, 0o644))
		if isOld {
			must(t, os.Chtimes(m.root+name, time.Time{}, time.Unix(1, 0)))
			must(t, os.Chtimes(filepath.Dir(m.root+name), time.Time{}, time.Unix(1, 0)))
		}
	}
	return m
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// shop runs as the test's user, and names some places.
func shop(m *machine, places ...string) []*target {
	u := leftbehind.Unit{Name: "shop", Started: time.Unix(2, 0), NamedPaths: places}
	u.RunsAs = []leftbehind.UID{leftbehind.UID(os.Getuid())}
	v := Service{Units: []string{"shop"}, Listed: []string{"/srv/listed"}, Except: []string{"/srv/exc*"}}
	return []*target{{Service: v, writers: []leftbehind.Writer{{Unit: u, Account: m.accounts.of}}}}
}

func TestSearch(t *testing.T) {
	m := host(t, "/srv/data/x/1", "/srv/data/y/2", "/srv/listed/1", "/srv/excepted/1", "/srv/nfs/1", "-/srv/old/1",
		"/srv/tagged/1", "/srv/tagged/CACHEDIR.TAG")
	m.excluded = []string{"/srv/nfs"}
	got := m.search(shop(m, "/srv/data", "/srv/listed", "/srv/excepted", "/srv/nfs", "/srv/old", "/srv/tagged"))[0]
	if len(got.Traces) != 1 || got.Traces[0].Dir != "/srv/data" || got.Partial {
		t.Errorf("got %+v, want only /srv/data", got)
	}
}

func TestGuessLeavesNoTrace(t *testing.T) {
	m, searcher := host(t, "/srv/dumps/1", "/srv/dumps/2", "/srv/mixed/1", "/srv/mixed/named/1"), Searcher{Node: "a", Dir: t.TempDir()}
	targets := shop(m, "/srv/mixed/named")
	if os.Getuid() == 0 {
		const user = 900
		targets[0].writers[0].RunsAs = []leftbehind.UID{user}
		must(t, filepath.Walk(m.root+"/srv", func(name string, _ os.FileInfo, _ error) error { return os.Chown(name, user, -1) }))
	}
	got := m.search(targets)[0]
	must(t, searcher.Store(targets[0].Service, got))
	known := searcher.readRecord()
	if fmt.Sprint(leftbehind.Paths(got.Guesses), leftbehind.Paths(known.Traces), known.Guesses) != "[/srv/dumps] [/srv/mixed] []" {
		t.Errorf("found %+v, and recorded %+v", got, known)
	}
}

func TestListedDirectoryUnderAnotherPath(t *testing.T) {
	before, after := time.Unix(2, 0), time.Now().Add(time.Hour)
	for _, c := range []struct {
		name          string
		storage, open []string
		started       time.Time
		want          int
	}{
		{name: "before the storage is mounted", started: before},
		{name: "left from a run before that", storage: []string{"/srv/listed"}, started: after},
		{name: "written beside the storage", storage: []string{"/srv/listed"}, started: before, want: 1},
		{name: "opened by the other path", open: []string{"/data/shop/1"}, started: before, want: 1},
	} {
		m := host(t, "/data/shop/1")
		m.sharedMounts, m.aliases = c.storage, map[string][]string{"/srv/listed": {"/data/shop"}}
		targets := shop(m, "/data/shop")
		w := &targets[0].writers[0]
		w.Started, w.RecentRunsStart, w.OpenFiles = c.started, before, c.open
		if got := m.search(targets)[0].Traces; len(got) != c.want {
			t.Errorf("%s: got %+v, want %d traces", c.name, got, c.want)
		}
	}
}

func TestTraceOutlastsRestart(t *testing.T) {
	m, searcher := host(t, "/srv/data/1"), Searcher{Node: "a", Dir: t.TempDir()}
	search := func(started time.Time) int {
		targets := shop(m, "/srv/data")
		targets[0].writers[0].Started = started
		m.Known = searcher.readRecord()
		must(t, searcher.Store(targets[0].Service, m.search(targets)[0]))
		return len(searcher.readRecord().Traces)
	}
	later := time.Now().Add(time.Hour)
	counts := []int{search(later), search(time.Unix(2, 0)), search(later)}
	must(t, os.Remove(m.root+"/srv/data/1"))
	if got := fmt.Sprint(append(counts, search(later))); got != "[0 1 1 0]" {
		t.Errorf("traces before the write, after it, after a restart and after the deletion: %s", got)
	}
}

func TestLargeTreeHidesNothing(t *testing.T) {
	files := []string{"/srv/data/deep/er/still/1"}
	for i := range 400 {
		files = append(files, fmt.Sprintf("-/srv/archive/%d/%d/old", i/20, i))
	}
	m := host(t, files...)
	targets := shop(m, "/srv/archive", "/srv/data")
	if complete := m.walk(targets, 100); complete || len(targets[0].report.Traces) != 1 {
		t.Errorf("complete: %v; found: %+v", complete, targets[0].report)
	}
}

func TestHostNames(t *testing.T) {
	for _, c := range []struct {
		why, dirs    string
		named, twins int
	}{
		{"one machine's", "node@a", 1, 0},
		{"begun again here", "node@a -node@b", 1, 1},
		{"the bare name", "a -b other", 1, 1},
		{"something about each", "node@a node@b", 1, 0},
		{"a fixed name by now", "-node@a -node@b node@fixed", 1, 0},
		{"a series", "a -b c", 0, 0},
		{"logs", "logs/a -logs/b", 0, 0},
	} {
		var files []string
		for dir := range strings.FieldsSeq(c.dirs) {
			name := strings.TrimPrefix(dir, "-")
			files = append(files, strings.TrimSuffix(dir, name)+"/srv/listed/"+name+"/file")
		}
		m := host(t, files...)
		if got := m.search(shop(m))[0]; len(got.HostNamed) != c.named || len(got.Twins) != c.twins {
			t.Errorf("%s: got %+v", c.why, got)
		}
	}
}

const (
	passwd = "bind:x:101:1::/srv/bind:\nalice:x:1001:1::/srv/alice:\nbob:x:1002:1::/srv/bob:\neve:x:1003:1::/:\n"
	group  = "sudo:x:27:eve\nmail:x:8:alice\n"
)

func TestRoles(t *testing.T) {
	a := parseAccounts(passwd, group)
	a.m = host(t, "/srv/bob/.bash_history", "/srv/bind/.ssh")
	for name, want := range map[string]leftbehind.Role{
		"bind": leftbehind.Daemon, "65534": leftbehind.Daemon, "alice": leftbehind.Person, "200000": leftbehind.Person,
		"bob": leftbehind.Administrator, "eve": leftbehind.Administrator,
	} {
		if id, known := a.lookUp(name); !known || a.of(id).Role != want {
			t.Errorf("%s: got %+v, want the role %d", name, a.of(id), want)
		}
	}
}

// Between its start and that of its workers, a server must not pass for one that keeps its data as root.
func TestStartingUnitHasItsAccount(t *testing.T) {
	m := host(t)
	m.accounts = parseAccounts(passwd, group)
	m.accounts.m = m
	for age, want := range map[time.Duration]string{0: "[0 101]", time.Hour: "[0]"} {
		d := systemd.Definition{Unit: "bind9.service", Started: time.Now().Add(-age)}
		if got := m.describeUnit(Service{}, d, footprint.Activity{Users: []uint32{0}}).RunsAs; fmt.Sprint(got) != want {
			t.Errorf("after %v: got %v, want %s", age, got, want)
		}
	}
}

func FuzzAccounts(f *testing.F) {
	f.Add(passwd, group)
	f.Fuzz(func(t *testing.T, passwd, group string) {
		for _, entry := range parseAccounts(passwd, group).entries {
			if !filepath.IsAbs(entry.home) {
				t.Errorf("the home %q is relative", entry.home)
			}
		}
	})
}

func FuzzStateIn(f *testing.F) {
	if got := fmt.Sprint(stateDirsInUnitFile("[Service]\n#StateDirectory=no\nStateDirectory = a b/c\n")); got != "[/var/lib/a /var/lib/b/c]" {
		f.Errorf("got %s", got)
	}
	f.Add("StateDirectory=../x y\n")
	f.Fuzz(func(t *testing.T, text string) {
		for _, dir := range stateDirsInUnitFile(text) {
			if !filepath.IsAbs(dir) {
				t.Errorf("%q is not absolute", dir)
			}
		}
	})
}
