package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Whether the overlay fits the installed Go is for make replay to say: make test must pass with any Go.
func TestAnotherGoGetsAWarningAndNoOverlay(t *testing.T) {
	src := t.TempDir()
	if err := errors.Join(os.Mkdir(filepath.Join(src, "runtime"), 0o755), os.WriteFile(filepath.Join(src, "runtime/rand.go"), []byte("package runtime"), 0o644)); err != nil {
		t.Fatal(err)
	}
	var warning strings.Builder
	flag := overlayFlag(&warning, src, t.TempDir())
	if flag != "" || !strings.Contains(warning.String(), "seeds will not repeat") || !strings.Contains(warning.String(), "runtime/rand.go has") {
		t.Errorf("flag %q, warning %q", flag, &warning)
	}
}
