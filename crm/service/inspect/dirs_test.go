package inspect

import (
	"errors"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"
)

func TestDirs(t *testing.T) {
	top, outside := t.TempDir(), t.TempDir()
	write(t, top+"/sub/file", "12345")
	if err := errors.Join(os.Link(top+"/sub/file", top+"/twin"), os.Symlink(outside, top+"/out"), os.Symlink("sub", top+"/in")); err != nil {
		t.Fatal(err)
	}
	got := dirs([]string{top, top + "/in", top + "/twin", top + "/missing"})
	if d := got[top]; d.Files != 1 || d.Bytes != 5 || d.Blocker != "" || !reflect.DeepEqual(d.Links, map[string]string{top + "/out": outside}) {
		t.Errorf("got %+v", d)
	}
	if len(got) != 3 || !strings.Contains(got[top+"/in"].Blocker, "symbolic link") || got[top+"/twin"].Blocker != "is not a directory" {
		t.Errorf("got %+v", got)
	}
	if d := surveyDir("/proc", time.Now()); !d.Partial || !strings.Contains(d.Blocker, "is a mount point") {
		t.Errorf("got %+v", d)
	}
}

const (
	someDump = "resource r {\n  on a {\n    device /dev/drbd4 minor 4;\n    address ipv6 [fd00::1]:7792;\n  }\n}\n"
)

func TestStorageFormats(t *testing.T) {
	if got := parseMirrors(someDump); !reflect.DeepEqual(got, Mirrors{[]int{4}, []int{7792}}) {
		t.Errorf("got %v", got)
	}
}

func FuzzStorageFormats(f *testing.F) {
	f.Add(someDump)
	f.Fuzz(func(t *testing.T, text string) {
		var superblock [superblockSize]byte
		copy(superblock[:], text)
		_, isExt4 := parseSuperblock(superblock)
		if len(parseMirrors(text).Minors) > strings.Count(text, "minor") || isExt4 && !strings.Contains(text, "\x53\xef") {
			t.Errorf("more was found than %q has", text)
		}
	})
}

func TestStartOrder(t *testing.T) {
	got := inStartOrder([]Service{{Name: "web", after: []string{"worker.service"}}, {Name: "worker", after: []string{"network.target"}}})
	if len(got) != 2 || got[0].Name != "worker" {
		t.Errorf("got %v", got)
	}
}
