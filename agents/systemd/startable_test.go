package systemd

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestBlockerOfAStart(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"haproxy": "#!/bin/sh\necho '[NOTICE]   (7) : version' >&2; echo \"[ALERT]    (7) : $*.\" >&2; exit 1",
		"default": "#CONFIG=/old\nCONFIG=\"/run/not-made/cfg\"\nEXTRA='-S /run/s -f /more'\n",
	} {
		if err := os.WriteFile(dir+"/"+name, []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for i, row := range []struct {
		change func(*launch)
		want   string
	}{
		{func(*launch) {}, "haproxy -c: -c -f /run/not-made/cfg -f /more."},
		{func(l *launch) { l.environmentFiles[0] = environmentFile{dir + "/none", true} }, "-c -f /etc/cfg."},
		{func(l *launch) { l.environmentFiles[0].path += "s" }, "EnvironmentFile cannot be read"},
		{func(l *launch) { l.main[0].path += "2" }, "haproxy2 is missing"},
		{func(l *launch) { l.main[0].path = "/bin/false" }, "<nil>"},
		{func(l *launch) { l.before = []commandLine{{path: "/bin/sh"}} }, "<nil>"},
		{func(l *launch) { l.createdDirs = []string{"/run/not-made/"} }, "<nil>"},
		{func(l *launch) { l.nonRoot = true }, "<nil>"},
	} {
		l := launch{
			main:        []commandLine{{path: dir + "/haproxy", args: []string{"-Ws", "-f", "${CONFIG}", "$EXTRA"}}},
			environment: []string{"CONFIG=/etc/cfg"}, environmentFiles: []environmentFile{{path: dir + "/default"}},
		}
		row.change(&l)
		if got := fmt.Sprint(l.checkProgramsAndConfig(t.Context(), false)); !strings.Contains(got, row.want) {
			t.Errorf("row %d: got %s, want %s", i, got, row.want)
		}
	}
}

func FuzzParseEnvironment(f *testing.F) {
	f.Add("A='b c'\n# D=e\nF=\"\nG=h\\")
	f.Fuzz(func(t *testing.T, text string) {
		got := map[string]string{}
		parseEnvironment(text+"\n\nLAST=\"a b\"", got)
		if got["LAST"] != "a b" {
			t.Errorf("%q: got %q", text, got)
		}
	})
}
