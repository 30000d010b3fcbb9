package scheduler_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"systole/crm/config/options"
	"systole/crm/planning/scheduler"
)

// testedElsewhere has the options whose effect no plan shows, with a test that sets the option and expects what the default would not do.
var testedElsewhere = map[string]string{
	"accept-unfenced-data":     "crm/control/risk.TestFindUnfenced",
	"batch-limit":              "crm/node.TestOptionsTakeEffect",
	"cluster-delay":            "crm/node.TestOptionsTakeEffect",
	"cluster-recheck-interval": "crm/control/controller.TestRecheck",
	"dc-deadtime":              "crm/control/controller.TestNodeThatWasNeverSeenGetsTimeForItsFirstBeat",
	"enable-acl":               "crm/service/acl.TestWho",
	"failure-retry":            "crm/planning/scheduler.TestRetry",
	"interval-origin":          "crm/node.TestOptionsTakeEffect",
	"load-threshold":           "crm/control/controller.TestBurstIsBounded",
	"migration-limit":          "crm/node.TestOptionsTakeEffect",
	"node-action-limit":        "crm/control/controller.TestBurstIsBounded",
	"OCF_CHECK_LEVEL":          "crm/node.TestOptionsTakeEffect",
	"supplementary":            "crm/control/forecast.TestSupplementNeedNotFailOver",
	"client-page":              "crm/readiness/pages.TestPagesAt",
	"client-ports":             "crm/readiness.TestVirtualIPs",
	"same-files":               "crm/readiness.TestPlannedChecks",
	"shutdown-escalation":      "crm/node.TestShutdownEscalation",
	"start-delay":              "crm/node.TestOptionsTakeEffect",
	"start-failure-is-fatal":   "crm/node.TestFailure",
	"stonith-max-attempts":     "crm/control/controller.TestStonithMaxAttempts",
	"stonith-timeout":          "crm/node.TestOptionsTakeEffect",
	"stonith-watchdog-timeout": "crm/control/controller.TestWaitForAWatchdog",
	"accept-separate-data":     "crm/control/risk.TestSeparateDatabases",
	"shared-data":              "crm/control/risk.TestSharedData",
	"max-start-time":           "crm/node.TestStartThatMakesProgress",
	"voting-nodes":             "crm/control/pair.TestAuxiliaries",
	"unfenced-takeover":        "crm/node.TestDataWaitsForConfirmation",
	"takeover-deadline":        "crm/node.TestPairTakesOverAtTheDeadline",
	"template-edition":         "crm/view/health.TestOutdatedSite",
	"template-paused":          "crm/setup/template/builtin.TestKilledUpdateIsResumed",
	"timeout":                  "crm/node.TestOptionsTakeEffect",
	"two-node-takeover":        "crm/control/risk.TestEverythingDoesNotWaitForFencing",
	"ride-out":                 "crm/node.TestLongerRideOut",
	"two-node-tiebreaker":      "crm/node.TestPairTieBreaker",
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
		return lines(scheduler.Schedule(parseWorld(t, world), now, scheduler.Options{}))
	}
	for _, p := range rows {
		set := regexp.MustCompile(" " + p.Name + `=\S+`)
		matters := func(world string) bool {
			return strings.Contains(world, " "+p.Name+"=") && plan(world) != plan(set.ReplaceAllString(world, ""))
		}
		switch test, elsewhere := testedElsewhere[p.Name]; {
		case elsewhere:
			if !sets(t, test, p.Name) {
				t.Errorf("%s does not exist, or does not set %s", test, p.Name)
			}
		case p.Name == "name": // an operation cannot be without it
		case strings.Contains(p.Long, "has no effect"), strings.HasSuffix(p.Short, "the cluster sets this property itself"):
		case !slices.ContainsFunc(worlds, matters):
			t.Errorf("no plan depends on %s: add a case, name its test in testedElsewhere, or say that it has no effect", p.Name)
		}
	}
}

// sets says whether a test, given as PACKAGE.NAME, has an option in the text of its own data. Comments and failure messages do not count.
func sets(t *testing.T, test, option string) (found bool) {
	dir, name, _ := strings.Cut(test, ".")
	word := regexp.MustCompile(`[" ]` + option + `["=]`)
	files, _ := filepath.Glob(filepath.Join("..", "..", "..", dir, "*_test.go")) // the pattern is valid
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(text), "func "+name+"(") {
			continue
		}
		tree, err := parser.ParseFile(token.NewFileSet(), file, text, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(tree, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				return n.Name.Name == name
			case *ast.GenDecl:
				return false
			case *ast.CallExpr:
				method, ok := n.Fun.(*ast.SelectorExpr)
				return !ok || !slices.Contains([]string{"Error", "Errorf", "Fatal", "Fatalf", "Log", "Logf"}, method.Sel.Name)
			case *ast.BasicLit:
				found = found || word.MatchString(n.Value)
			}
			return true
		})
	}
	return found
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
