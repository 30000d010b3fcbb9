package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// A reload that is refused before the daemon is asked has its reason in the journal as an error.
func TestRefusedReloadIsAnError(t *testing.T) {
	dir := t.TempDir()
	for text, want := range map[string]string{"nonsense = 1\n": "nonsense", "run-dir = " + dir + "\n": "no daemon uses"} {
		journal, err := os.Create(filepath.Join(dir, "journal"))
		if err != nil {
			t.Fatal(err)
		}
		defer journal.Close()
		var s syscall.Stat_t
		if err := syscall.Stat(journal.Name(), &s); err != nil {
			t.Fatal(err)
		}
		t.Setenv("JOURNAL_STREAM", fmt.Sprintf("%d:%d", s.Dev, s.Ino))
		config := filepath.Join(dir, "systole.conf")
		if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		const noProcess = "99999999" // above the kernel's limit
		run([]string{"--config", config, "--reload", noProcess}, journal, journal)
		if got := readLine(journal.Name()); !strings.HasPrefix(got, "<3>systoled: ") || !strings.Contains(got, want) {
			t.Errorf("%q: the journal has %q", text, got)
		}
	}
}
