package stage

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"systole/integration/namespaces/netlab"
)

// binEnv is the environment variable with the directory of the built programs.
const binEnv = "SYSTOLE_STAGE_BIN"

// Main runs tests on a stage; call it from TestMain. It builds the programs outside the lab, where Go's module cache
// is, and runs the tests inside. It does not return.
func Main(m interface{ Run() int }) { os.Exit(suite(m.Run)) }

// Required makes [Main] fail on a machine where it would skip the tests.
var Required bool

// Bin returns the directory with the built programs.
func Bin() string { return os.Getenv(binEnv) }

func suite(run func() int) int {
	if !netlab.Inside() {
		bin, err := os.MkdirTemp("", "stage")
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		defer os.RemoveAll(bin)
		build := exec.Command("go", "build", "-buildvcs=false", "-o", bin, "systole/cmd/systoled", "systole/cmd/crm")
		build.Env = append(os.Environ(), "CGO_ENABLED=0")
		build.Stdout, build.Stderr = os.Stderr, os.Stderr
		err = build.Run()
		if err == nil {
			err = os.Symlink("crm", filepath.Join(bin, "crm_attribute")) // agents call it
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, "build the programs:", err)
			return 1
		}
		os.Setenv(binEnv, bin)
	}
	if Required { // only set outside the lab
		code, _ := netlab.Enter(false)
		return code
	}
	return netlab.Suite(run)
}
