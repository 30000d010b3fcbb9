package scheduler_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"systole/crm/options"
	"systole/crm/scheduler"
)

// testedElsewhere has the options whose effect no plan shows, with the file that tests it.
var testedElsewhere = map[string]string{
	"accept-unfenced-data":     "crm/harm/harm_test.go",
	"batch-limit":              "crm/controller/load_test.go",
	"cluster-delay":            "crm/transition/run_test.go",
	"cluster-recheck-interval": "crm/controller/controller_test.go",
	"dc-deadtime":              "crm/controller/doubt_test.go",
	"enable-acl":               "crm/acl/acl_test.go",
	"interval-origin":          "crm/status/evaluator_test.go",
	"load-threshold":           "crm/controller/load_test.go",
	"migration-limit":          "crm/transition/run_test.go",
	"node-action-limit":        "crm/controller/load_test.go",
	"OCF_CHECK_LEVEL":          "agents/ocf/ocf_test.go",
	"shutdown-escalation":      "crm/node/leave_test.go",
	"start-delay":              "resources/executor/executor_test.go",
	"start-failure-is-fatal":   "crm/node/reporter_test.go",
	"stonith-max-attempts":     "crm/controller/controller_test.go",
	"stonith-timeout":          "crm/transition/run_test.go",
	"stonith-watchdog-timeout": "crm/controller/watchdog_test.go",
	"timeout":                  "resources/executor/executor_test.go",
}

// Each cluster option and each attribute of resources and operations has an effect that a test shows, or the reference says that it has
// none. For most of them there is a case under testdata whose plan is another one without the option.
func TestEveryOptionHasAnEffect(t *testing.T) {
	rows := slices.Concat(options.MetaAttributeTable(), options.OperationAttributeTable())
	for _, name := range options.Properties() {
		p, _ := options.Property(name)
		rows = append(rows, p)
	}
	worlds := goldenWorlds(t)
	plan := func(world string) string {
		return lines(scheduler.Schedule(parseWorld(t, world).root(), now, scheduler.Options{}))
	}
	for _, p := range rows {
		set := regexp.MustCompile(" " + p.Name + `=\S+`)
		matters := func(world string) bool {
			return strings.Contains(world, " "+p.Name+"=") && plan(world) != plan(set.ReplaceAllString(world, ""))
		}
		switch file, elsewhere := testedElsewhere[p.Name]; {
		case elsewhere:
			if test, err := os.ReadFile(filepath.Join("..", "..", file)); err != nil || !strings.Contains(string(test), p.Name) {
				t.Errorf("%s does not test %s (error: %v)", file, p.Name, err)
			}
		case p.Name == "name": // an operation cannot be without it
		case strings.Contains(p.Long, "without effect"), strings.HasSuffix(p.Short, "written by the cluster"):
		case !slices.ContainsFunc(worlds, matters):
			t.Errorf("no plan depends on %s: add a case, name its test in testedElsewhere, or say that it is without effect", p.Name)
		}
	}
}

// goldenWorlds returns the input of every plan under testdata.
func goldenWorlds(t *testing.T) (worlds []string) {
	files, _ := filepath.Glob(filepath.Join("testdata", "*.plan")) // the pattern is valid
	input := regexp.MustCompile(`(?ms)^plan\n(.*?)\n----$`)
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range input.FindAllStringSubmatch(string(text), -1) {
			worlds = append(worlds, m[1])
		}
	}
	return worlds
}
