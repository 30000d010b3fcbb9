package nscluster

import (
	"bytes"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"systole/integration/namespaces/netlab"
)

// apartEnv is set in the processes that [RanApart] starts.
const apartEnv = "SYSTOLE_STAGE_APART"

// RanApart runs a test that mostly waits beside all others that call it. A process can have only one lab, so the test is
// repeated in a new process. There RanApart returns false, and the test goes on. In the first process it reports the
// outcome and returns true, and the test must then return.
func RanApart(t *testing.T) bool {
	t.Helper()
	if os.Getenv(apartEnv) != "" {
		return false
	}
	var output bytes.Buffer
	cmd := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.v", "-test.run=^"+regexp.QuoteMeta(t.Name())+"$")
	cmd.Env = append(netlab.EnvironOutside(), apartEnv+"=1")
	cmd.Stdout, cmd.Stderr = &output, &output
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Parallel() // only now, because it would let no more tests start than there are processors
	err := cmd.Wait()
	t.Log("\n" + output.String())
	if err != nil || !strings.Contains(output.String(), "--- PASS: "+t.Name()+" ") {
		t.Errorf("the test has not passed in its own lab: %v", cmd.ProcessState)
	}
	return true
}
