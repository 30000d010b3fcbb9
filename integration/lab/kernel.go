package lab

import (
	"os"
	"path/filepath"
	"testing"
)

// kernel is a User-Mode Linux.
type kernel struct {
	program string
	modules string // has a directory for the kernel's release
	remedy  string // for a missing program
}

// suiteKernel is what all nodes of this suite boot. It does not change once the tests run.
var suiteKernel = kernel{"linux.uml", "/usr/lib/uml/modules", "install the package user-mode-linux"}

// MainWithNftables is like [Main], but the nodes boot the kernel of the script build-kernel. Unlike Debian's User-Mode
// Linux, it has nftables for IP and can reset sockets, as the kernels of real machines do.
func MainWithNftables(m *testing.M) {
	dir := os.Getenv(kernelEnv)
	suiteKernel = kernel{filepath.Join("/", dir, "linux"), filepath.Join(dir, "lib/modules"), `use "make lab"`}
	Main(m)
}
