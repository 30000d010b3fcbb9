package structure

import (
	"go/ast"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// core has the packages that only compute: they use no files, no network and no clock.
var core = []string{
	"api/exit", "api/problem", "config", "consensus/command", "consensus/lease", "consensus/quorum", "planning",
	"control/activity", "control/audit", "control/sizelimit", "control/catalog", "control/controller", "control/division",
	"control/drill", "control/forecast", "control/interlock", "control/pair", "control/planner", "control/plancache", "control/restart", "control/risk",
	"view", "readiness", "service/acl", "service/lockspace",
}

// shell has the folders whose other packages may use goroutines, sockets and files.
var shell = []string{"api", "consensus", "control/fencing", "service", "node", "admin", "setup", "console", "cli"}

// layer is a row of DESIGN.md §1.
type layer int

const (
	unknown layer = iota
	contract
	executor
	agents
	coreLayer
	shellLayer
	programs
)

var layerNames = map[layer]string{
	unknown: "no layer", contract: "the contract", executor: "the executor", agents: "agents",
	coreLayer: "the core", shellLayer: "the shell of the CRM", programs: "programs",
}

func layerOf(pkg string) layer {
	switch {
	case pkg == "resources", pkg == "resources/plaintext", pkg == "resources/servers", pkg == "resources/visit":
		return contract
	case under(pkg, "resources/executor"):
		return executor
	case under(pkg, "agents"):
		return agents
	case under(pkg, "cmd"), under(pkg, "integration"), under(pkg, "conf/internal"):
		return programs
	case under(pkg, "conf"):
		return shellLayer
	}
	rest, ok := strings.CutPrefix(pkg, "crm/")
	holds := func(folder string) bool { return under(rest, folder) }
	switch {
	case ok && slices.ContainsFunc(core, holds):
		return coreLayer
	case ok && slices.ContainsFunc(shell, holds):
		return shellLayer
	}
	return unknown
}

func underAny(pkg string, folders []string) bool {
	return slices.ContainsFunc(folders, func(folder string) bool { return under(pkg, folder) })
}

// below has the layers that each layer may import.
var below = map[layer][]layer{
	contract:   {},
	executor:   {contract, executor},
	agents:     {contract, executor, agents},
	coreLayer:  {contract, coreLayer},
	shellLayer: {contract, executor, agents, coreLayer, shellLayer},
	programs:   {contract, executor, agents, coreLayer, shellLayer, programs},
}

func TestImportsPointDown(t *testing.T) {
	all := parse(t)
	for _, pkg := range all.packages() {
		from := layerOf(pkg)
		if from == unknown {
			t.Errorf("package %s is in no layer: give it a row in DESIGN.md §1 and here", pkg)
			continue
		}
		for _, i := range all.imports(pkg) {
			to, ok := ours(i)
			if ok && !slices.Contains(below[from], layerOf(to)) {
				t.Errorf("%s (%s) imports %s (%s)", pkg, layerNames[from], to, layerNames[layerOf(to)])
			}
		}
	}
}

// groups are the folders of crm, lowest first, as in the diagram of DESIGN.md. Each may import only those before it.
// The parts of crm/cli have an order too, which keeps the interpreter from importing its commands.
var groups = []string{
	"crm/api", "crm/config", "crm/consensus", "crm/planning", "crm/control", "crm/view", "crm/readiness",
	"crm/service", "crm/node", "crm/admin", "crm/setup",
	"crm/cli", "crm/cli/tools", "crm/cli/shell",
	"crm/cli/lvscmd", "crm/cli/clustercmd", "crm/cli/sitecmd", "crm/cli/templatecmd", "crm/cli/cmdtree",
	"crm/console",
}

// height returns the place of a package in groups, or -1 if it is outside crm.
func height(pkg string) int {
	for i, group := range slices.Backward(groups) {
		if under(pkg, group) {
			return i
		}
	}
	return -1
}

func TestGroupsImportOnlyLowerGroups(t *testing.T) {
	all := parse(t)
	for _, pkg := range all.packages() {
		if !under(pkg, "crm") {
			continue
		}
		if height(pkg) < 0 {
			t.Errorf("%s is in no group of the diagram in DESIGN.md", pkg)
		}
		for _, i := range all.imports(pkg) {
			if to, ok := ours(i); ok && height(to) > height(pkg) {
				t.Errorf("%s imports %s, which is in a higher group", pkg, to)
			}
		}
	}
}

// Agents must not import each other, except some packages that are made for sharing. Only the registry imports all agents.
func TestAgentsKeepApart(t *testing.T) {
	shared := []string{"agents/support", "agents/internal"}
	all := parse(t)
	for _, pkg := range all.packages() {
		if !under(pkg, "agents") || pkg == "agents" {
			continue
		}
		for _, i := range all.imports(pkg) {
			to, ok := ours(i)
			if !ok || !under(to, "agents") || agentOf(to) == agentOf(pkg) {
				continue
			}
			if !underAny(to, shared) {
				t.Errorf("%s imports %s: put the code that both need into one of %q", pkg, to, shared)
			}
		}
	}
}

// agentOf returns the package of an agent for one of its own packages.
func agentOf(pkg string) string {
	parts := strings.Split(pkg, "/")
	return strings.Join(parts[:min(2, len(parts))], "/")
}

// banned are the packages that the core must not import, because its functions must depend only on their arguments.
// net/netip and net/url are allowed.
var banned = []string{"os", "net", "log", "math/rand", "sync", "syscall", "os/exec", "os/signal", "crypto/rand", "io/ioutil"}

func bannedImport(i string) bool {
	if i == "net/netip" || i == "net/url" {
		return false
	}
	return slices.ContainsFunc(banned, func(b string) bool { return under(i, b) }) || under(i, "golang.org/x/sys")
}

func TestCoreTouchesNothing(t *testing.T) {
	all := parse(t)
	seen := 0
	for _, pkg := range all.packages() {
		if l := layerOf(pkg); l != coreLayer && l != contract {
			continue
		}
		seen++
		for _, i := range all.imports(pkg) {
			if bannedImport(i) {
				t.Errorf("%s is a core package and must not import %s", pkg, i)
			}
		}
		for _, s := range all[pkg] {
			for _, use := range clockUses(s) {
				t.Errorf("%s is a core package and must not read a clock: %s", pkg, use)
			}
		}
	}
	if seen < len(core)/2 {
		t.Errorf("only %d pure packages found", seen)
	}
}

// clocks are the functions of package time that read a clock or wait for one.
var clocks = []string{"Now", "Since", "Until", "Sleep", "After", "AfterFunc", "Tick", "NewTimer", "NewTicker"}

// clockUses returns the places where a file uses such a function.
func clockUses(s source) []string {
	local := ""
	for _, i := range s.file.Imports {
		if p, _ := strconv.Unquote(i.Path.Value); p == "time" {
			local = "time"
			if i.Name != nil {
				local = i.Name.Name
			}
		}
	}
	if local == "" {
		return nil
	}
	var found []string
	ast.Inspect(s.file, func(n ast.Node) bool {
		sel, ok := n.(*ast.SelectorExpr)
		if !ok {
			return true
		}
		if x, ok := sel.X.(*ast.Ident); ok && x.Name == local && slices.Contains(clocks, sel.Sel.Name) {
			found = append(found, s.position(sel)+" time."+sel.Sel.Name)
		}
		return true
	})
	return found
}
