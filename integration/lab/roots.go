package lab

import (
	"os"
	"path/filepath"
)

// Root returns the directory of a Debian that "make lab" has made for a suite, or "" if there is none. The name is one of the
// Makefile's ROOTS. Call it in the directory of the suite.
func Root(name string) string {
	root, err := filepath.EvalSymlinks("../../../build/roots/" + name)
	if err != nil || os.Getenv(enableEnv) != "1" {
		return ""
	}
	return root
}
