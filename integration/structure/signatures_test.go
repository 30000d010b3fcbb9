package structure

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"systole/integration/namespaces/stage"
)

const apidiffVersion = "v0.0.0-20261121134650-e1094eeca1b5"

// tolerated are changes since 1.0.0 that 1.1.0 has released, so that undoing them would be a break too.
var tolerated = []string{
	"./agents/lsb.Agent: old is comparable, new is not",
	"./agents/lsb.Config: old is comparable, new is not",
}

func TestLibraryKeepsReleasedSignatures(t *testing.T) {
	if os.Getenv("SYSTOLE_RELEASED") == "" {
		t.Skip("it downloads apidiff and compiles earlier releases: make library runs it")
	}
	today := filepath.Join(t.TempDir(), "today")
	apidiff(t, root, "-w", today, module)
	for _, commit := range stage.TestedSince(stage.Release100) {
		t.Run(commit, func(t *testing.T) {
			source := t.TempDir()
			if err := stage.Source(commit, source); err != nil {
				t.Fatal(err)
			}
			t.Setenv("GOFLAGS", "-mod=mod -trimpath -buildvcs=false")
			apidiff(t, source, "-w", "released", module)
			for _, change := range libraryChanges(apidiff(t, source, "-incompatible", "released", today)) {
				if !slices.Contains(tolerated, change) {
					t.Errorf("%s; restore what was released", change)
				}
			}
		})
	}
}

func apidiff(t *testing.T, dir string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", append([]string{"run", "golang.org/x/exp/cmd/apidiff@" + apidiffVersion, "-m"}, args...)...)
	var complaints strings.Builder
	cmd.Dir, cmd.Stderr = dir, &complaints
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("apidiff %v: %v\n%s", args, err, &complaints)
	}
	return string(out)
}

// libraryChanges drops the lines of apidiff that are about the insides. A line of an unknown form stays.
func libraryChanges(report string) (changes []string) {
	for line := range strings.Lines(report) {
		change := strings.TrimSpace(strings.TrimPrefix(line, "- "))
		name, named := strings.CutPrefix(strings.Replace(change, "package "+module, ".", 1), "./")
		if end := strings.IndexAny(name, ".:"); !named || end < 0 || underAny(name[:end], library) {
			changes = append(changes, change)
		}
	}
	return changes
}

func TestLibraryChanges(t *testing.T) {
	got := libraryChanges(`- ./crm/cib.(*CIB).Root: changed from func() to func(int)
- ./crm/node.Config.Name: removed
- package systole/agents/vip: removed
- package systole/crm/store: removed
`)
	if want := []string{"./crm/cib.(*CIB).Root: changed from func() to func(int)", "package systole/agents/vip: removed"}; !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}
