package builtin

import (
	"os/exec"
	"strings"
	"testing"
)

// failingUpdateRC stands in for systemctl where an init script has no start links. It prints the changes that succeed.
const failingUpdateRC = `systemctl() { [ "${SYSTEMCTL_SKIP_SYSV:-}" = 1 ] && echo "$*"; }` + "\n"

func TestUnitsAreDisabledAlthoughUpdateRCFails(t *testing.T) {
	for command, want := range map[string]string{
		"lamp-pair address=192.0.2.100":           "--quiet disable --now apache2 mariadb\n",
		"vip address=192.0.2.100 service=apache2": "--quiet disable apache2\n",
	} {
		_, plan, err := planned(debianPair(), command)
		if err != nil {
			t.Fatal(err)
		}
		script := failingUpdateRC
		for _, step := range plan.Steps["a"] {
			if strings.Contains(step.What, "disable apache2") {
				script += step.Script + "\n"
			}
		}
		got, err := exec.Command("sh", "-ec", script).CombinedOutput()
		if err != nil || string(got) != want {
			t.Errorf("%s: got %q, %v; want %q", command, got, err, want)
		}
	}
}
