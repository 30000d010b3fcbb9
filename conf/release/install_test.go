package release

import (
	"os"
	"os/exec"
	"testing"
)

// installation runs as under sudo, where Go does not work. It installs twice, beside an original ipvsadm.
const installation = `
mkdir -p $T/bin $T/root/usr/sbin
echo original >$T/root/usr/sbin/ipvsadm
ln -s /bin/false $T/bin/go
before=$(find $T/root)
run() { PATH=$T/bin:$PATH SUDO_USER=ann make -s -C ../.. PROGRAMS=$T/bin DESTDIR=$T/root PREFIX=$P "$@"; }

run install 2>&1 | grep 'run "make build" first'
for p in systoled crm systole-tools; do install /dev/null $T/bin/$p; done
run install PREFIX=relative 2>&1 | grep 'absolute path'
test "$(find $T/root)" = "$before"

run install
run install
grep -x ExecStart=$P/sbin/systoled $T/root$UNITS/systoled.service
grep ExecReload=$P/sbin/systoled $T/root$UNITS/systoled.service
test -x $T/root$P/sbin/systoled
test -L $T/root/usr/sbin/drbd-fence-peer
test ! -L $T/root$P/sbin/ipvsadm

run uninstall
test "$(find $T/root)" = "$before"
grep original $T/root/usr/sbin/ipvsadm
`

func TestInstallAndUninstall(t *testing.T) {
	if _, err := exec.LookPath("make"); err != nil {
		t.Skip("needs make")
	}
	for prefix, units := range map[string]string{"/usr": "/lib/systemd/system", "/opt/systole": "/usr/local/lib/systemd/system"} {
		cmd := exec.Command("bash", "-exc", installation)
		cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "T=" + t.TempDir(), "P=" + prefix, "UNITS=" + units}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("PREFIX=%s: %v\n%s", prefix, err, out)
		}
	}
}
