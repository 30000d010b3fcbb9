package shell

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestBraces(t *testing.T) {
	for pattern, want := range map[string][]string{
		"a.conf":            {"a.conf"},
		"{a,b}.conf":        {"a.conf", "b.conf"},
		"x{/{,cat,dog},ba}": {"x/", "x/cat", "x/dog", "xba"},
		"{a":                {"{a"},
	} {
		if diff := cmp.Diff(want, expandBraces(pattern)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", pattern, diff)
		}
	}
}

// A file that another machine's configuration names is taken from beside it, never from here.
func TestIncludedOfAnotherMachine(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"copy/conf.d/own.conf": "its own", "copy/conf.d/.own.conf": "hidden", "copy/keepalived.conf": "", "copy/old.conf": "beside", "here/shared.conf": "this machine's"} {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	from := filepath.Join(dir, "copy/keepalived.conf")
	open := includeOpener("some-other-machine", from)
	if files, err := open(from, "/etc/keepalived/conf.d/*.conf"); err != nil || len(files) != 1 || files[0].Text != "its own" {
		t.Errorf("%v, %v", files, err)
	}
	if files, err := open(from, filepath.Join(dir, "here/shared.conf")); err == nil || !strings.Contains(err.Error(), "on this machine may differ from the original") {
		t.Errorf("%v, %v", files, err)
	}
	if files, err := open(from, "conf.d/none-*.conf"); err != nil || files != nil {
		t.Errorf("a pattern without files: %v, %v", files, err)
	}
	if files, err := open(from, "/etc/keepalived/not-copied/*.conf"); err == nil || !strings.Contains(err.Error(), "copy it from the original machine") {
		t.Errorf("a directory that was not copied: %v, %v", files, err)
	}
	if files, err := open(from, "/etc/keepalived/*.conf"); err != nil || len(files) != 2 || files[1].Text != "beside" {
		t.Errorf("the file's own directory: %v, %v", files, err)
	}
	if files, err := open(from, "/etc/keepalived.d/*.conf"); err == nil {
		t.Errorf("another directory with a similar name: %v", files)
	}
	for name, guessed := range map[string]bool{"/etc/keepalived/old.conf": false, "/usr/local/etc/keepalived/old.conf": false, "/opt/old.conf": true, "/etc/keepalived/conf.d/old.conf": true, "/srv/conf.d/*": true} {
		if files, err := open(from, name); err != nil || len(files) != 1 || files[0].Guessed != guessed || !files[0].NotExecutable {
			t.Errorf("%s: %v, %v; want one file, guessed: %v", name, files, err, guessed)
		}
	}
	if files, err := open(filepath.Join(dir, "copy/conf.d/own.conf"), "/etc/keepalived/old.conf"); err != nil || len(files) != 1 || files[0].Guessed {
		t.Errorf("from an included file: %v, %v", files, err)
	}
	if _, err := open(from, "none.conf"); err == nil || !strings.Contains(err.Error(), "copy it from the original machine") {
		t.Errorf("a missing file: %v", err)
	}
}

// Without the limit at every level, this would take years.
func TestBracesThatMultiply(t *testing.T) {
	if n := len(expandBraces(strings.Repeat("{a,b}", 60))); n != maxBraces {
		t.Errorf("%d patterns", n)
	}
}
