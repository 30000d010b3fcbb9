package structure

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	// waitHelper matches a whole function whose name says that it waits, and captures the name.
	waitHelper = regexp.MustCompile(`(?m)^func (?:\(.*?\) )?((?i:eventually|await\w*|within|until|soon|waitFor\w*))\(.*\{\n(?:\t.*\n|\n)*\}`)
	// pollingLoop matches a for statement that is followed by a pause, or has a ticker.
	pollingLoop = regexp.MustCompile(`(?s)\tfor .*time\.(Sleep|After|Tick)\(|time\.NewTicker\(`)
)

// A test's helper that waits for a condition must call integration/waittest, and not have a polling loop of its own.
func TestTestsPollThroughWaittest(t *testing.T) {
	excused := map[string]string{
		"crm/node until":                           "it lets all goroutines of the bubble settle before each check",
		"integration/sim until":                    "recorded seeds depend on the exact times of its checks",
		"integration/namespaces/oracle within":     "its interval grows",
		"integration/namespaces/oracle awaitAlarm": "it pauses before the first check",
	}
	err := filepath.WalkDir(root, func(name string, d os.DirEntry, err error) error {
		rel := strings.TrimPrefix(filepath.ToSlash(name), root+"/")
		isTestCode := strings.HasSuffix(rel, "_test.go") || under(rel, "integration") && strings.HasSuffix(rel, ".go")
		if err != nil || !isTestCode || under(rel, "integration/waittest") || under(rel, "build") {
			return err
		}
		text, err := os.ReadFile(name)
		for _, helper := range waitHelper.FindAllSubmatch(text, -1) {
			if pollingLoop.Match(helper[0]) && excused[filepath.Dir(rel)+" "+string(helper[1])] == "" {
				t.Errorf("%s: %s has its own polling loop: use integration/waittest", rel, helper[1])
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
