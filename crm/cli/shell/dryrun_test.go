package shell

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"systole/crm/cli"
	"systole/crm/config/cib"
)

// --dry-run never changes anything, also before commands that cannot say what they would do.
func TestDryRunChangesNothing(t *testing.T) {
	file := filepath.Join(t.TempDir(), "cib.xml")
	doc := strings.Replace(cib.Empty().String(), "<nodes/>", `<nodes><node id="1" uname="a"/></nodes>`, 1)
	if err := os.WriteFile(file, []byte(doc), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, command := range []string{"node attribute a set site north", "node standby a", "node status-attr a set x y"} {
		var out bytes.Buffer
		Run(t.Context(), tree(), &cli.IO{In: strings.NewReader(""), Out: &out, Err: &out}, append([]string{"--cib-file", file, "--dry-run"}, strings.Fields(command)...))
		if now, err := os.ReadFile(file); err != nil || string(now) != doc {
			t.Errorf("%s: %v %s\n%s", command, err, &out, now)
		}
	}
}

// --dry-run says once what a commit would do, also if the script ends after it.
func TestDryRunAnswersOnce(t *testing.T) {
	dir := t.TempDir()
	file, script := filepath.Join(dir, "cib.xml"), filepath.Join(dir, "script")
	for name, text := range map[string]string{file: cib.Empty().String(), script: "configure\nproperty stonith-enabled=false\ncommit\n"} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var out bytes.Buffer
	Run(t.Context(), tree(), &cli.IO{In: strings.NewReader(""), Out: &out, Err: &out}, []string{"--cib-file", file, "--dry-run", "-f", script})
	if n := strings.Count(out.String(), "no new cluster actions"); n != 1 {
		t.Errorf("%d answers, want 1:\n%s", n, &out)
	}
}
