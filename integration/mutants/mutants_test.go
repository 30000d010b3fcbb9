package mutants

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// root is the top of the source tree. All paths in the tables are relative to it.
const root = "../.."

var areas = map[string][]mutant{
	"auxiliary": auxiliaryMutants,
	"interlock": interlockMutants,
	"lease":     leaseMutants,
	"lockspace": lockspaceMutants,
	"node":      nodeMutants,
	"pair":      pairMutants,
	"rideout":   rideOutMutants,
	"store":     storeMutants,
	"transport": transportMutants,
}

// mutant is the removal of one rule, and the test that must notice it.
type mutant struct {
	name  string
	edits []edit
	test  string // such as "crm/node.TestName" or "crm/node.TestName/sub_test"
	shows string // if set, the test's output must contain this text, which it gets in SYSTOLE_MUTANT_SHOWS
	long  bool   // the test needs SYSTOLE_LONG
	tries int    // how often the test may run, if it notices the mutant only by chance; 0 is once
}

// edit replaces a text that occurs exactly once in a file.
type edit struct{ file, from, to string }

// provocation begins the name of a test that plays seeds of the simulation until one of them breaks a guarantee.
const provocation = "integration/sim.TestProvocations/"

// patched returns the mutant's version of each file that it changes.
func (m mutant) patched() (map[string]string, error) {
	files := map[string]string{}
	for _, e := range m.edits {
		original, err := os.ReadFile(filepath.Join(root, e.file))
		if err != nil {
			return nil, err
		}
		text := cmp.Or(files[e.file], string(original))
		if n := strings.Count(text, e.from); n != 1 {
			return nil, fmt.Errorf("%s has %q %d times; adapt the mutant", e.file, e.from, n)
		}
		files[e.file] = strings.Replace(text, e.from, e.to, 1)
	}
	return files, nil
}

func TestEveryMutantApplies(t *testing.T) {
	for area, table := range areas {
		for _, m := range table {
			if _, err := m.patched(); err != nil {
				t.Errorf("%s/%s: %v", area, m.name, err)
			}
		}
	}
}

func TestEveryMutantNamesATest(t *testing.T) {
	sources := map[string]string{} // the text of all test files, by package
	for area, table := range areas {
		for _, m := range table {
			pkg, test, _ := strings.Cut(m.test, ".")
			if sources[pkg] == "" {
				sources[pkg] = testSource(t, pkg)
			}
			if function, _, _ := strings.Cut(test, "/"); !strings.Contains(sources[pkg], "\nfunc "+function+"(") {
				t.Errorf("%s/%s: there is no test %s", area, m.name, m.test)
			}
		}
	}
}

func testSource(t *testing.T, pkg string) string {
	paths, err := filepath.Glob(filepath.Join(root, pkg, "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	var all strings.Builder
	for _, path := range paths {
		all.WriteString(read(t, path))
	}
	return all.String()
}

func TestEveryGuaranteeHasAMutant(t *testing.T) {
	_, section, _ := strings.Cut(read(t, filepath.Join(root, "crm/SAFETY.md")), "## Two machines\n")
	_, table, _ := strings.Cut(section, "---|\n")
	table, _, _ = strings.Cut(table, "\n\n")
	if table == "" {
		t.Fatal("crm/SAFETY.md has no guarantees for two machines")
	}
	for row := range strings.Lines(table) {
		if !slices.ContainsFunc(pairMutants, func(m mutant) bool { return strings.Contains(row, "`"+m.test+"`") }) {
			t.Errorf("no mutant turns a test of this guarantee red: %s", row)
		}
	}
}

func TestMutants(t *testing.T) {
	if os.Getenv("SYSTOLE_MUTANTS") == "" {
		t.Skip("a long test: make sim-mutants runs it")
	}
	ran := false
	for _, area := range slices.Sorted(maps.Keys(areas)) {
		t.Run(area, func(t *testing.T) {
			for _, m := range areas[area] {
				t.Run(m.name, func(t *testing.T) {
					ran = true
					m.mustBeNoticed(t)
				})
			}
		})
	}
	if !ran {
		t.Error("the filter selects no mutant: write AREA or AREA/NAME")
	}
}

// mustBeNoticed runs the mutant's test against the patched source, and expects it to fail.
func (m mutant) mustBeNoticed(t *testing.T) {
	pkg, test, _ := strings.Cut(m.test, ".")
	onlyThatTest := "^" + strings.ReplaceAll(regexp.QuoteMeta(test), "/", "$/^") + "$"
	cmd := exec.CommandContext(t.Context(), "go", "test", "-trimpath", "-vet=off", "-failfast", "-timeout=1h",
		fmt.Sprint("-count=", max(m.tries, 1)), "-overlay="+m.writeOverlay(t), "-run="+onlyThatTest, "./"+pkg)
	cmd.Dir = root
	cmd.Env = append(cmd.Environ(), "SYSTOLE_MUTANT_SHOWS="+m.shows)
	if m.long {
		cmd.Env = append(cmd.Env, "SYSTOLE_LONG=1")
	}
	out, err := cmd.CombinedOutput()
	// The test runner would take the mark of a broken guarantee for a real one.
	output := strings.ReplaceAll(string(out), "SAFETY: ", "")
	_, failure, failed := strings.Cut(output, "--- FAIL: "+test)
	shows := m.shows
	if strings.HasPrefix(m.test, provocation) {
		shows = "broken with seed" // and not just a seed that crashes or does not repeat
	}
	switch {
	case !failed:
		t.Errorf("%s does not notice it (%v):\n%s", m.test, err, output)
	case !strings.Contains(failure, shows):
		t.Errorf("%s fails, but does not show %q:\n%s", m.test, shows, output)
	default:
		t.Logf("noticed by %s %.300s", test, strings.Join(strings.Fields(failure), " "))
	}
}

// overlay is the format of the file for the flag -overlay.
type overlay struct{ Replace map[string]string }

// writeOverlay stores the patched files, and returns the path of their index.
func (m mutant) writeOverlay(t *testing.T) string {
	files, err := m.patched()
	if err != nil {
		t.Fatal(err)
	}
	index := overlay{Replace: map[string]string{}}
	// The go command takes only one overlay, so this one includes that of integration/sim/overlay, which makes a seed
	// repeat. The variable holds the flag that that program prints.
	replay, hasReplay := strings.CutPrefix(os.Getenv("SYSTOLE_SIM_OVERLAY"), "-overlay=")
	if hasReplay && strings.HasPrefix(m.test, provocation) {
		if err := json.Unmarshal([]byte(read(t, filepath.Join(root, replay))), &index); err != nil {
			t.Fatal(err)
		}
	}
	for file, text := range files {
		index.Replace[file] = writeTemporary(t, []byte(text))
	}
	text, err := json.Marshal(index)
	if err != nil {
		t.Fatal(err)
	}
	return writeTemporary(t, text)
}

func read(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func writeTemporary(t *testing.T, text []byte) (path string) {
	path = filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
