package shell_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"systole/agents/support/process"
	"systole/crm/service/alerts"
)

// The commands of "Alerts" in docs/monitoring.md work, in their order.
func TestCommandsOfAlerts(t *testing.T) {
	page, err := os.ReadFile("../../../docs/monitoring.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n## Alerts\n")
	section, _, _ = strings.Cut(section, "\n## ")
	a := newAlerting(t)
	crm := a.serve(t)
	ran := 0
	var installed string
	for line := range strings.Lines(section) {
		command, ok := strings.CutPrefix(strings.TrimSpace(line), "crm ")
		if target, copies := strings.CutPrefix(line, "    install -m 755 "); copies { // what it installs is there, in a place of this test
			words := strings.Fields(target)
			installed = filepath.Join(t.TempDir(), "agent")
			if err := os.WriteFile(installed, nil, 0o755); err != nil {
				t.Fatal(err)
			}
			installed = words[1] + " " + installed
		}
		if !ok || !strings.HasPrefix(line, "    ") {
			continue
		}
		ran++
		if path, there, ok := strings.Cut(installed, " "); ok {
			command = strings.Replace(command, path, there, 1)
		}
		args, err := process.Words(command)
		if err != nil {
			t.Fatal(err)
		}
		status, out := crm("hush\n", args...)
		if tests := command == "alert test"; status != 0 && !tests || strings.Contains(out, "WARNING") || strings.Contains(out, "ERROR") {
			t.Errorf("crm %s: status %d\n%s", command, status, out)
		}
	}
	if ran != 8 || len(alerts.Targets(a.now.Configuration(), time.Now())) != 5 {
		t.Errorf("%d commands made\n%s", ran, a.now.Section("alerts"))
	}
}
