package forming

import (
	"os/exec"
	"strings"
	"testing"

	"systole/integration/namespaces/nscluster"
)

// Two nodes of the first release were stopped. They start on this release as a pair, with all that they had stored.
func TestStoppedClusterOfTheFirstRelease(t *testing.T) {
	l := begin(t, nscluster.Options{Bin: nscluster.Bin(), Nodes: 2, DetectWithin: unhurried})
	for _, n := range l.c.Nodes {
		n.PowerCut()
		l.forget(n)
		l.must(exec.Command("tar", "-xzf", "../../stored/testdata/fe024cc.tar.gz", "--no-same-owner", "-C", n.Dir, "--transform", "s,^"+n.Name+",cluster,", n.Name).Run())
	}
	for _, n := range l.c.Nodes {
		l.must(l.c.Boot(n))
	}
	l.bothTogether()
	for _, n := range l.c.Nodes {
		l.crm(n, "-w", "node", "attribute", n.Name, "set", "upgraded", "1")
		for command, want := range map[string]string{
			"configure show":                   "location kept-on-a kept 50: a",
			"node attribute a show keepsake":   "value=1",
			"resource secret get kept fake -C": "to-be-hidden",
			"configure history":                "cibsecret on a",
			"resource status kept":             "is running on: a",
		} {
			if got := l.crm(n, strings.Fields(command)...); !strings.Contains(got, want) {
				t.Errorf("crm %s on %s lacks %q:\n%s", command, n.Name, want, got)
			}
		}
	}
}
