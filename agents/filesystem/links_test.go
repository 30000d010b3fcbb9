package filesystem

import (
	"os"
	"os/exec"
	"testing"
)

func TestWriteTestFollowsNoLink(t *testing.T) {
	for _, blocker := range []string{
		"mkdir status; ln -s ../private/fs status/fs", "mkdir status; ln private/fs status/fs", "ln -s private status", "ln -s none status",
		"mkdir status; mkfifo status/fs", "mkdir -p status/fs/more", "touch status",
	} {
		top := t.TempDir()
		prepare := exec.Command("sh", "-ec", "mkdir private; echo canary >private/fs; "+blocker)
		prepare.Dir = top
		if err := prepare.Run(); err != nil {
			t.Fatal(err)
		}
		err := work("write", []string{top + "/status/fs", top})
		entries, _ := os.ReadDir(top)
		if text, _ := os.ReadFile(top + "/private/fs"); err != nil || string(text) != "canary\n" || len(entries) != 2 {
			t.Errorf("%s: %v; the private file has %q, and the directory %v", blocker, err, text, entries)
		}
	}
}
