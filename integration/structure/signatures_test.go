package structure

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"systole/integration/namespaces/nscluster"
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
	apidiff(t, root, "-m", "-w", today, module)
	for _, commit := range nscluster.TestedSince(nscluster.Release100) {
		t.Run(commit, func(t *testing.T) {
			source := t.TempDir()
			if err := nscluster.Source(commit, source); err != nil {
				t.Fatal(err)
			}
			t.Setenv("GOFLAGS", "-mod=mod -trimpath -buildvcs=false")
			apidiff(t, source, "-m", "-w", "released", module)
			changes := libraryChanges(apidiff(t, source, "-m", "-incompatible", "released", today))
			for _, change := range followAliases(t, source, changes) {
				if !slices.Contains(tolerated, change) {
					t.Errorf("%s; restore what was released", change)
				}
			}
		})
	}
}

var (
	// secondMessage is a remark of apidiff about a change that it also lists.
	secondMessage = regexp.MustCompile(`! second, different message.*\n\s*first:.*\n\s*second:.*\n`)
	changedType   = regexp.MustCompile(`: changed from (.*) to (.*)$`)
	// internalName matches the qualifier of a type in an internal package, and captures that package and its parent.
	internalName = regexp.MustCompile(`((` + module + `/[\w/]+)/internal/\w+)\.`)
)

// onlyMoved tells whether a change says no more than that types are now declared in internal packages.
// A signature that names the alias reads the same before and after.
func onlyMoved(change string) bool {
	m := changedType.FindStringSubmatch(change)
	if m == nil {
		return false
	}
	return m[1] == internalName.ReplaceAllString(m[2], "") || m[1] == internalName.ReplaceAllString(m[2], "$2.")
}

// followAliases makes up for apidiff, which reports a type that has moved behind an alias, and then does not look into
// it. Such reports are replaced by the differences between the released package and the type's new one.
func followAliases(t *testing.T, source string, changes []string) []string {
	t.Helper()
	parents := map[string]string{}
	for _, change := range changes {
		if m := internalName.FindStringSubmatch(change); m != nil && onlyMoved(change) {
			parents[m[1]] = m[2]
		}
	}
	released := filepath.Join(t.TempDir(), "released")
	for home, parent := range parents {
		apidiff(t, source, "-w", released, parent)
		for line := range strings.Lines(apidiff(t, root, "-allow-internal", "-incompatible", released, home)) {
			change := strings.TrimSpace(strings.TrimPrefix(line, "- "))
			name, removed := strings.CutSuffix(change, ": removed")
			declaredElsewhere := removed && !strings.Contains(name, ".")
			if !declaredElsewhere {
				changes = append(changes, home+"."+change)
			}
		}
	}
	return slices.DeleteFunc(changes, onlyMoved)
}

func TestLibraryTypesMayMove(t *testing.T) {
	for change, want := range map[string]bool{
		"./a.T: changed from T to systole/a/internal/b.T":                       true,
		"./c.F: changed from func(systole/a.T) to func(systole/a/internal/b.T)": true,
		"./a.F: changed from func(T) to func(systole/a/internal/b.T, int)":      false,
		"./a.T: changed from T to systole/a/internal/b.U":                       false,
		"./a.F: changed from func(T) to func(T)":                                true,
		"./a.T: removed":                                                        false,
	} {
		if got := onlyMoved(change); got != want {
			t.Errorf("%s: got %t", change, got)
		}
	}
}

func apidiff(t *testing.T, dir string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", append([]string{"run", "golang.org/x/exp/cmd/apidiff@" + apidiffVersion}, args...)...)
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
	for line := range strings.Lines(secondMessage.ReplaceAllString(report, "")) {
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
! second, different message for obj type systole/crm/node.Config
  first:  removed
  second: changed from int to string
- ./crm/node.Config.Name: removed
- package systole/agents/vip: removed
- package systole/crm/store: removed
`)
	if want := []string{"./crm/cib.(*CIB).Root: changed from func() to func(int)", "package systole/agents/vip: removed"}; !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}
