package store

import (
	"os"
	"path/filepath"
	"testing"
)

func TestReadCIB(t *testing.T) {
	dir := t.TempDir()
	if _, err := ReadCIB(dir); err == nil {
		t.Error("an empty directory has a CIB")
	}
	s, stop := solo(t, dir, testCIB())
	active(t, s)
	write := func(text string) {
		if _, err := s.Propose(t.Context(), set("x", text)); err != nil {
			t.Fatal(err)
		}
	}
	write("snapshot")
	if err := s.raft.Snapshot().Error(); err != nil {
		t.Fatal(err)
	}
	write("log")
	if err := stop(); err != nil {
		t.Fatal(err)
	}
	if c, err := ReadCIB(dir); err != nil || value(c, "x") != "log" {
		t.Errorf("x=%s, %v; want log", value(c, "x"), err)
	}

	if err := os.WriteFile(filepath.Join(dir, logFile), []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	if c, err := ReadCIB(dir); err == nil || value(c, "x") != "snapshot" {
		t.Errorf("with a damaged log, x=%s, %v; want snapshot and an error", value(c, "x"), err)
	}
}
