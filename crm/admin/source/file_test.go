package source

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"systole/crm/api/exit"
)

// A program that holds the file open while a tool works on it, as pcs does, reads what the tool wrote.
func TestWriteFileIsSeenByWhoHasItOpen(t *testing.T) {
	path := filepath.Join(t.TempDir(), "cib.xml")
	if err := os.WriteFile(path, []byte("the old and longer text"), 0o640); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := WriteFile(path, []byte("new")); err != nil {
		t.Fatal(err)
	}
	got, err := io.ReadAll(f)
	if err != nil || string(got) != "new" {
		t.Errorf("read %q, %v", got, err)
	}
	if st, err := os.Stat(path); err != nil || st.Mode().Perm() != 0o640 {
		t.Errorf("mode %v, %v", st.Mode(), err)
	}
}

func TestWriteFileNew(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "shadow.x")
	if err := WriteFile(path, []byte("new")); err != nil {
		t.Fatal(err)
	}
	if st, err := os.Stat(path); err != nil || st.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", st, err)
	}
	if err := WriteFile(dir, []byte("x")); exit.Of(err) != exit.CantCreate {
		t.Errorf("a directory: %v", err)
	}
}

// A limit on the size of files stands in for a full disk.
func TestWriteFileWithoutRoomKeepsTheOldText(t *testing.T) {
	const old, room = "the only copy", 1 << 20
	path := filepath.Join(t.TempDir(), "cib.xml")
	var limit syscall.Rlimit
	if err := errors.Join(os.WriteFile(path, []byte(old), 0o600), syscall.Getrlimit(syscall.RLIMIT_FSIZE, &limit)); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: room, Max: limit.Max}); err != nil {
		t.Fatal(err)
	}
	writeErr := WriteFile(path, []byte(strings.Repeat("x", 2*room)))
	if err := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &limit); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(path); writeErr == nil || string(got) != old {
		t.Errorf("after the error %v, the file has %d bytes, %.20q; %v", writeErr, len(got), got, err)
	}
	longer := old + ", and more"
	if err := WriteFile(path, []byte(strings.ToUpper(longer))); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(path); string(got) != strings.ToUpper(longer) {
		t.Errorf("with room, the file has %q; %v", got, err)
	}
}
