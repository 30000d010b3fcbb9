package nscluster

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"systole/integration/namespaces/netlab"
)

// apartEnv is set in the processes that [RanApart] starts.
const apartEnv = "SYSTOLE_STAGE_APART"

// RanApart runs a test that mostly waits beside others that call it. A process can have only one lab, so the test is
// repeated in a new process. There RanApart returns false, and the test goes on. In the first process it reports the
// outcome and returns true, and the test must then return.
func RanApart(t *testing.T) bool {
	t.Helper()
	if os.Getenv(apartEnv) != "" {
		return false
	}
	t.Parallel() // one test for each processor: more would starve the clusters, whose outages are measured
	cmd := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.v", "-test.run=^"+regexp.QuoteMeta(t.Name())+"$")
	cmd.Env = append(netlab.EnvironOutside(), apartEnv+"=1")
	output, err := cmd.CombinedOutput()
	t.Logf("\n%s", output)
	if err != nil || !strings.Contains(string(output), "--- PASS: "+t.Name()+" ") {
		t.Errorf("the test has not passed in its own lab: %v", err)
	}
	return true
}
