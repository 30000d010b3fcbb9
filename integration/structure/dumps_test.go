package structure

import (
	"go/ast"
	"regexp"
	"testing"
)

// dumpingCall matches the functions that read all routes, addresses, devices, neighbours, rules or connections of the
// machine, or hear of all changes to them. That includes those that take a filter, which they apply afterwards.
var dumpingCall = regexp.MustCompile(`^(net\.Interface(s|Addrs|ByName|ByIndex)|syscall\.NetlinkRIB|` +
	`netlink\.((Route|Addr|Link|Neigh|Rule|ConntrackTable)(List|Subscribe)\w*|ConntrackDelete\w*|SocketDiagTCP\w*)|` +
	`unix\.(RTNLGRP|RTMGRP)_(IPV[46]_ROUTE|NEIGH))$`)

// mayDump has the files that use one, and why they may.
var mayDump = map[string]string{
	"agents/internal/links/links.go":     "a socket filter withholds the changes of other routes",
	"agents/realserver/route.go":         "the kernel cannot filter rules",
	"agents/realserver/survey/survey.go": "crm lvs doctor describes the whole machine",
	"agents/support/guard":               "when a daemon starts or has died; and a release reads the neighbours, which the kernel cannot filter by state",
	"agents/internal/hangcheck":          "only while a server does not answer",
	"crm/service/inspect":                "a template is offered the machine's networks",
	"crm/cli":                            "a command for people",
	"crm/console/certificate.go":         "only when the console makes its certificate",
	"integration":                        "checks the product independently",
}

func TestOnlyFewReadTheWholeNetworkState(t *testing.T) {
	for _, files := range parse(t) {
		for _, s := range files {
			excused := false
			for place := range mayDump {
				excused = excused || under(s.path, place)
			}
			for n := range ast.Preorder(s.file) {
				if name := qualifiedName(n); !excused && dumpingCall.MatchString(name) {
					t.Errorf("%s: the cost of %s grows with the host: use agents/support/netquery", s.position(n), name)
				}
			}
		}
	}
}

// qualifiedName returns "package.Name" if the node is such an expression.
func qualifiedName(n ast.Node) string {
	if selector, ok := n.(*ast.SelectorExpr); ok {
		if pkg, ok := selector.X.(*ast.Ident); ok {
			return pkg.Name + "." + selector.Sel.Name
		}
	}
	return ""
}
