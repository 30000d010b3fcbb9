package console

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// Nothing that an administrator has put there is written over, also while half of it is missing or wrong.
func TestOwnCertificates(t *testing.T) {
	dir := t.TempDir()
	var log bytes.Buffer
	c := certificates{dir: dir, log: slog.New(slog.NewTextHandler(&log, nil))}
	key := filepath.Join(dir, keyName)
	if err := os.WriteFile(key, []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := c.get(nil); err == nil || !strings.Contains(err.Error(), "remove both") {
		t.Errorf("with a key alone: %v", err)
	}
	if text, _ := os.ReadFile(key); string(text) != "mine" {
		t.Fatal("the key was written over")
	}
	if err := os.Remove(key); err != nil {
		t.Fatal(err)
	}
	first, err := c.get(nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(key, []byte("broken"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chtimes(key, time.Time{}, time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if again, err := c.get(nil); err != nil || again != first {
			t.Errorf("with a broken key: %v", err)
		}
	}
	if n := strings.Count(log.String(), "remove both"); n != 1 {
		t.Errorf("said %d times, want once:\n%s", n, &log)
	}
}
