package release

import (
	"os"
	"os/exec"
	"regexp"
	"runtime/debug"
	"strings"
	"testing"
)

// A plain go build and make must both take the version from the file, in a form that dpkg and rpm accept.
func TestGoAndMakeAgree(t *testing.T) {
	if !regexp.MustCompile(`^[1-9]\d*\.\d+\.\d+(~[a-z0-9.]+)?$`).MatchString(Version()) {
		t.Errorf("version %q: want a form like 1.2.3 or 1.2.3~rc1", Version())
	}
	if _, err := exec.LookPath("make"); err != nil {
		t.Skip("needs make")
	}
	cmd := exec.Command("make", "-s", "-C", "../..", "version")
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")} // without the VERSION of a make that runs this test
	out, err := cmd.Output()
	if got := strings.TrimSpace(string(out)); err != nil || got != Version() {
		t.Errorf("go says %q, make %q (%v)", Version(), got, err)
	}
}

func TestChangelogHasTheVersion(t *testing.T) {
	text, err := os.ReadFile("../../CHANGELOG.md")
	number, _, _ := strings.Cut(Version(), "~")
	if err != nil || !strings.Contains(string(text), "\n## "+number+"\n") {
		t.Errorf("CHANGELOG.md has no section for %s (%v)", number, err)
	}
}

func TestFull(t *testing.T) {
	const checkout = "$Format$\n"
	stamp := func(modified string) []debug.BuildSetting {
		return []debug.BuildSetting{{Key: "vcs.revision", Value: "0123456789abcdef"}, {Key: "vcs.modified", Value: modified}}
	}
	for _, c := range []struct {
		archived string
		stamp    []debug.BuildSetting
		want     string
	}{
		{checkout, nil, "1.2.3"},
		{checkout, stamp("false"), "1.2.3 (commit 0123456789)"},
		{checkout, stamp("true"), "1.2.3 (commit 0123456789, modified)"},
		{"fedcba9876543210\n", nil, "1.2.3 (commit fedcba9876)"},
		{"fedcba9876543210\n", stamp("true"), "1.2.3 (commit fedcba9876)"},
	} {
		if got := full("1.2.3", c.archived, c.stamp); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
