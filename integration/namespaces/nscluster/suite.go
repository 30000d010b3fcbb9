package nscluster

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"systole/integration/namespaces/netlab"
)

// binEnv is the environment variable with the directory of the built programs.
const binEnv = "SYSTOLE_STAGE_BIN"

// Main runs tests that need a cluster in namespaces; call it from TestMain. It gets the programs outside the lab, where Go's module cache
// is, and runs the tests inside. It does not return.
func Main(m interface{ Run() int }) { os.Exit(suite(m.Run)) }

// Required makes [Main] fail on a machine where it would skip the tests.
var Required bool

// Bin returns the directory with the built programs.
func Bin() string { return os.Getenv(binEnv) }

// builtEnv names a directory in which make has just built the programs.
const builtEnv = "SYSTOLE_BUILT"

// Programs puts systoled and crm into a directory. It builds them only if make has not. They are copies, so that other users can reach
// them and a later build does not change them.
func Programs(dir string) error {
	cmd := exec.Command("go", "build", "-buildvcs=false", "-o", dir, "systole/cmd/systoled", "systole/cmd/crm")
	if built := os.Getenv(builtEnv); built != "" {
		cmd = exec.Command("cp", filepath.Join(built, "systoled"), filepath.Join(built, "crm"), dir)
	}
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	cmd.Stdout, cmd.Stderr = os.Stderr, os.Stderr
	return cmd.Run()
}

func suite(run func() int) int {
	if !netlab.Inside() && os.Getenv(apartEnv) == "" {
		bin, err := os.MkdirTemp("", "stage")
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		defer os.RemoveAll(bin)
		err = Programs(bin)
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
