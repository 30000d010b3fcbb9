package daemon

import (
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	"systole/agents/internal/proc"
)

func TestMatchFile(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/a", nil, 0o644); err != nil || os.Symlink("a", dir+"/link") != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		command, file string
		want          Match
	}{
		{"x -c /my site/a.conf -g pid /b;", "/my site/a.conf", SameFile},
		{"x -c" + dir + "/link", dir + "/a", SameFile},
		{"x -c " + dir + "/a", dir + "/ab", Foreign},
		{"x -c /srv/a.conf.old", "/srv/a.conf", Foreign},
		{"x -c /srv/a.co", "/srv/a.conf", Unknown},
		{"x -c a.conf", "/srv/a.conf", Unknown},
		{"x", "/srv/a.conf", Unknown},
	} {
		shown, _ := Option(c.command, "-c")
		if got := MatchFile(shown, c.file); got != c.want {
			t.Errorf("%q and %s: %d, want %d", c.command, c.file, got, c.want)
		}
	}
}

func TestReached(t *testing.T) {
	at := netip.MustParseAddrPort
	all := []listener{{at("0.0.0.0:80"), "any"}, {at("127.0.0.1:80"), "a"}, {at("127.0.0.1:80"), "b"}, {at("[::]:80"), "any6"}, {at("[::]:81"), "both"}}
	for to, want := range map[string]string{"127.0.0.1:80": "a b", "127.0.0.2:80": "any", "[::1]:80": "any6", "127.0.0.1:81": "both", "127.0.0.1:82": ""} {
		if got := strings.Join(socketsFor(all, at(to)), " "); got != want {
			t.Errorf("%s reaches %q, want %q", to, got, want)
		}
	}
}

func TestTheKernelsTable(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	got := socketsFor(tcpListeners(), netip.MustParseAddrPort(l.Addr().String()))
	if len(got) != 1 || !slices.Contains(proc.Files(os.Getpid()), got[0]) {
		t.Errorf("at %s listens %q; this test has %q", l.Addr(), got, proc.Files(os.Getpid()))
	}
}

func FuzzTables(f *testing.F) {
	f.Add("sl\n0: 0100007F:0050 00000000:0000 0A 0:0 0:0 0 0 0 4711\n")
	f.Add("0: 2 0 00010000 0001 01 4711 /run/a b\n")
	f.Fuzz(func(t *testing.T, table string) {
		for _, l := range parseTCP(strings.NewReader(table)) {
			if !l.addr.IsValid() {
				t.Errorf("listener %+v", l)
			}
		}
		parseUnix(table, func(string) bool { return true })
		shown, _ := Option(table, "-c")
		MatchFile(shown[:min(len(shown), 200)], "/a")
	})
}
