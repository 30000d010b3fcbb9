package oracle

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

// This file lets several sites run at once. A process can have only one lab, so each site gets a process.

// dirEnv names a directory with the programs in usr/sbin, and the mount point lab. It is set only in the process of a site.
const dirEnv = "SYSTOLE_ORACLE_DIR"

func inLab() bool { return os.Getenv(dirEnv) != "" }

func isLong() bool { return os.Getenv("SYSTOLE_LONG") != "" }

func TestMain(m *testing.M) {
	if inLab() {
		os.Exit(netlab.Suite(m.Run))
	}
	os.Exit(m.Run())
}

// programs returns a directory for dirEnv, into which install has put crm and systoled.
// It skips the test on a computer that cannot run the sites.
func programs(t *testing.T, install func(dir string) error) string {
	if inLab() {
		return os.Getenv(dirEnv)
	}
	if testing.Short() {
		t.Skip("boots machines")
	}
	if err := exec.Command("unshare", "--mount", "--net", "true").Run(); err != nil {
		t.Skip("needs root, and to make namespaces")
	}
	for _, program := range []string{"systemd-nspawn", "dbus-daemon", "linux.uml", "nginx", "iptables", "ufw", "logrotate", "php", "pg_createcluster"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(err)
		}
	}
	dir := t.TempDir()
	sbin := filepath.Join(dir, "usr/sbin")
	must(t, os.MkdirAll(sbin, 0o755))
	must(t, os.Mkdir(filepath.Join(dir, "lab"), 0o755))
	must(t, install(sbin))
	for _, tool := range []string{"stonith_admin", "ipvsadm", "crm_resource", "crm_node"} {
		must(t, os.Symlink("crm", filepath.Join(sbin, tool)))
	}
	return dir
}

// built returns [programs] of this source tree.
func built(t *testing.T) string { return programs(t, nscluster.Programs) }

// isolate runs body as a subtest in a process and a lab of its own, and returns the output. It is safe for concurrent use.
func isolate(t *testing.T, name, dir string, k siteKind, body func(*testing.T)) (output string) {
	t.Run(name, func(t *testing.T) {
		if inLab() {
			body(t)
			return
		}
		self, err := os.Executable()
		must(t, err)
		argv := []string{"env", dirEnv + "=" + dir, self, "-test.v", "-test.run=^" + strings.ReplaceAll(t.Name(), "/", "$/^") + "$"}
		if k == lvsPair {
			argv = inOwnKernel(t, argv)
		}
		cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setsid: true}
		out, _ := cmd.CombinedOutput() // a kernel has no exit status, so the output decides
		output = strings.ReplaceAll(string(out), "\r", "")
		t.Log("\n" + strings.NewReplacer("--- ", "", "=== ", "").Replace(output)) // go test -json would read those lines
		if !strings.Contains(output, "--- PASS: "+t.Name()+" ") {
			t.Fail()
		}
	})
	return output
}

// kernelInit is the first process of a kernel whose root is that of this computer, read-only.
const kernelInit = `#!/bin/sh
export PATH=/usr/sbin:/usr/bin
mount -n -t proc proc /proc; mount -n -t sysfs sysfs /sys; mount -n -t tmpfs run /run
mkdir /run/lib; ln -s /usr/lib/uml/modules /run/lib/modules
modprobe -d /run -a overlay veth bridge ip_vs ip_vs_wlc iptable_filter ipt_REJECT xt_tcpudp xt_conntrack
cd '%s' && '%s' 2>&1 | cat
sleep 1; echo o >/proc/sysrq-trigger; sleep 60
`

// startKernel raises the priority, because the kernel is four machines. It makes a session of its own, whose priority counts first.
const startKernel = `nice -n -10 linux.uml "$@" & sleep 2; echo -10 >/proc/$!/autogroup; wait`

// kernels counts the kernels that were started.
var kernels atomic.Int32

// inOwnKernel returns a command that runs argv in User-Mode Linux, which has IPVS whether this computer has it or not.
// Such a kernel is several times faster if it stays on one processor.
func inOwnKernel(t *testing.T, argv []string) []string {
	here, err := os.Getwd()
	must(t, err)
	settings := []string{"env", seedEnv + "=" + os.Getenv(seedEnv), countEnv + "=" + cmp.Or(os.Getenv(countEnv), defaultCount())}
	dir := t.TempDir()
	script := fmt.Sprintf(kernelInit, here, strings.Join(append(settings, argv...), "' '"))
	must(t, os.WriteFile(dir+"/init", []byte(script), 0o755))

	var allowed unix.CPUSet
	must(t, unix.SchedGetaffinity(0, &allowed))
	var processors []string
	for cpu := 0; len(processors) < allowed.Count(); cpu++ {
		if allowed.IsSet(cpu) {
			processors = append(processors, strconv.Itoa(cpu))
		}
	}
	return []string{
		"taskset", "-c", processors[int(kernels.Add(1))%len(processors)], "env", "TMPDIR=/dev/shm",
		"unshare", "--pid", "--mount-proc", "--kill-child", "sh", "-c", startKernel, "-",
		"mem=1G", "rootfstype=hostfs", "rootflags=/", "ro", "init=" + dir + "/init", "uml_dir=" + dir + "/", "umid=k",
		"con=null", "con0=null,fd:1", "ssl=null", "quiet", "noreboot", "panic=1",
	}
}

// setting returns the number in an environment variable.
func setting(t *testing.T, name, fallback string) int {
	n, err := strconv.Atoi(cmp.Or(os.Getenv(name), fallback))
	if err != nil || n < 1 {
		t.Fatalf("%s=%s: want a positive number", name, os.Getenv(name))
	}
	return n
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
