package seed

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/disk"
)

func TestSwapResumes(t *testing.T) {
	const old = "d.old-19700101-000000"
	const swapped = old + "/a=old " + old + "/b=old d/a=new d/c=new d/my.cnf=own"
	const restored = "d/a=old d/b=old d/my.cnf=own"
	for before, want := range map[string]string{
		"d/a=old d/b=old d.seed-clearing/a=new d.seed-clearing/c=new":          swapped,
		"d.seed-old/a=old d/b=old d.seed-clearing/a=new d.seed-clearing/c=new": swapped,
		"d.seed-old/a=old d.seed-old/b=old d/a=new d.seed-filling/c=new":       swapped,
		swapped + " d.seed-filling/my.cnf=new":                                 swapped,
		"d.seed-old/a=old d.seed-old/b=old d/a=new d.seed-rejecting/c=new":     restored,
		"d.seed-old/a=old d/b=old d.seed-restoring/a=new":                      restored,
		"d/a=old d/b=old d.seed-restoring/a=new":                               restored,
		"d/a=old d.seed-partial-1/a=new":                                       "d.seed-partial-1/a=new d/a=old d/my.cnf=own",
	} {
		base, files := t.TempDir(), fstest.MapFS{}
		for file := range strings.FieldsSeq(before + " d/my.cnf=own") {
			name, text, _ := strings.Cut(file, "=")
			files[name] = &fstest.MapFile{Data: []byte(text)}
		}
		if err := os.CopyFS(base, files); err != nil {
			t.Fatal(err)
		}
		w, err := (&Seeder{Server: &dbserver.Server{DataDir: filepath.Join(base, "d")}}).workspace()
		if err != nil {
			t.Fatal(err)
		}
		owner := disk.Owner{UID: os.Getuid(), GID: os.Getgid()}
		err = swap{workspace: w, owner: owner, outsideNow: func() []string { return nil }}.advance()
		if err == nil && w.isSwapping() {
			err = w.accept(disk.OldName(time.Unix(0, 0)))
		}
		w.Close()
		found, _ := filepath.Glob(base + "/*/*")
		slices.Sort(found)
		for i, file := range found {
			text, _ := os.ReadFile(file)
			found[i] = strings.TrimPrefix(file, base+"/") + "=" + string(text)
		}
		if got := strings.Join(found, " "); err != nil || got != want {
			t.Errorf("%s: got %s, %v; want %s", before, got, err, want)
		}
	}
}

func copyStream(failure string) string {
	return "B\n--B\r\nA: b\r\n\r\ndata\r\n--B\r\nA: b\r\n\r\n" + failure + "\r\n--B--\r\n"
}

func readAll(stream string) error {
	return readCopy(strings.NewReader(stream), func(data io.Reader) error {
		io.Copy(io.Discard, data) // like a program that is content with any part
		return nil
	})
}

func TestOnlyACompleteCopyCounts(t *testing.T) {
	if err := readAll(copyStream("")); err != nil {
		t.Error(err)
	}
	failed := copyStream("killed")
	for n := range len(failed) + 1 {
		if readAll(failed[:n]) == nil {
			t.Errorf("%q is taken for a copy", failed[:n])
		}
	}
}

func FuzzReadCopy(f *testing.F) {
	f.Add(copyStream(""))
	f.Fuzz(func(_ *testing.T, stream string) { _ = readAll(stream) })
}

func TestCopyNeedsRoom(t *testing.T) {
	dir := t.TempDir()
	free, _ := disk.Free(dir)
	if err := new(Seeder).needRoom(dir, 2*free); err == nil {
		t.Error("a copy of twice the free space is accepted")
	}
}
