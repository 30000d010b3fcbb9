package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"systole/integration/namespaces/nscluster"
)

// buildPrograms builds the daemon, the shell and the demo itself.
func buildPrograms(t *testing.T) string {
	t.Helper()
	bin := t.TempDir()
	if err := nscluster.Programs(bin); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("go", "build", "-trimpath", "-buildvcs=false", "-ldflags=-s", "-o", filepath.Join(bin, "systole-demo"), ".")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build the demo: %v\n%s", err, out)
	}
	for _, tool := range []string{"crm_attribute", "crm_resource"} {
		if err := os.Symlink("crm", filepath.Join(bin, tool)); err != nil {
			t.Fatal(err)
		}
	}
	return bin
}

// demo runs one demo of real daemons in namespaces and returns its output and whether it succeeded. It uses the built-in web
// server, so it needs no other program.
func demo(t *testing.T, bin string, args ...string) (string, bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	out, err := exec.CommandContext(ctx, filepath.Join(bin, "systole-demo"), append([]string{"run", "--builtin"}, args...)...).CombinedOutput()
	if ctx.Err() != nil {
		t.Fatalf("demo %v did not end: %s", args, out)
	}
	if strings.Contains(string(out), "cannot make namespaces: ") {
		t.Skipf("%s", out)
	}
	return string(out), err == nil
}

func TestDemo(t *testing.T) {
	bin := buildPrograms(t)

	t.Run("survives", func(t *testing.T) {
		out, ok := demo(t, bin)
		if !ok || !strings.HasSuffix(out, "\ndemo: ok\n") {
			t.Fatalf("demo failed:\n%s", out)
		}
		if n := strings.Count(out, "   outage "); n != 8 {
			t.Errorf("%d outages shown, want 8:\n%s", n, out)
		}
		var states []string
		for _, m := range regexp.MustCompile(`Pair: (.*?) - `).FindAllStringSubmatch(out, -1) {
			states = append(states, m[1])
		}
		if got, want := strings.Join(states, ", "), "alone, together, alone, together, alone without proof, together"; got != want {
			t.Errorf("the pair was %s, want %s:\n%s", got, want, out)
		}
	})

	// The demo must fail if it is broken on purpose.
	for _, broken := range []struct{ how, says string }{
		{"announce", "the page was not served again"},
		{"owners", "SAFETY: two nodes answered"},
	} {
		t.Run("broken "+broken.how, func(t *testing.T) {
			out, ok := demo(t, bin, "--break", broken.how)
			if ok || !strings.Contains(out, broken.says) {
				t.Errorf("succeeded: %v; want a failure that says %q:\n%s", ok, broken.says, out)
			}
		})
	}
}
