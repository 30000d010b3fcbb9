package samefiles

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestReadConfiguration(t *testing.T) {
	root := t.TempDir()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for name, contents := range map[string]string{
		"etc/app.conf": "include kept.conf.old", "etc/kept.conf.old": "", "etc/app.conf.orig": "",
		"etc/app.conf.bak": "include app.conf.orig", "etc/old~/inner": "", "etc/a-large": "", "etc/own.local": "",
		"etc/sites-available/on": "", "etc/sites-available/off": "", "etc/mount/file": "", "odd[1]/file": "",
	} {
		check(os.MkdirAll(filepath.Dir(filepath.Join(root, name)), 0o755))
		check(os.WriteFile(filepath.Join(root, name), []byte(contents), 0o644))
	}
	check(os.Truncate(root+"/etc/a-large", maxFileBytes+1)) // it must not hide the files after it
	check(os.Symlink("sites-available/on", root+"/etc/enabled"))
	check(os.Symlink("mount/file", root+"/etc/shared"))
	scope := Scope{
		Patterns: []string{root + "/et*", root + "/odd[1]"}, MountPoints: []string{root + "/etc/mount"},
		Except: []string{root + "/etc/*.local"},
	}
	used := map[string]bool{}
	for _, text := range ReadConfiguration(t.Context(), scope) {
		name := strings.TrimPrefix(text.Path, root+"/")
		used[name] = used[name] || !text.Unused
	}
	want := map[string]bool{
		"etc/app.conf": true, "etc/kept.conf.old": true, "etc/sites-available/on": true, "odd[1]/file": true,
		"etc/app.conf.orig": false, "etc/app.conf.bak": false, "etc/old~/inner": false, "etc/sites-available/off": false,
	}
	if !maps.Equal(used, want) {
		t.Errorf("got %v, want %v", used, want)
	}
}
