package systemd

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"systole/integration/lab/labcluster"
)

// saveVariable has the commits whose stored data TestSaveStoredData is to save.
const saveVariable = "SYSTOLE_SAVE"

// storeEverything has a release store one of each kind of data that it knows, and notes in /root/expected how it reads them.
const storeEverything = `mkdir -p /root/expected; cd /root
crm -w configure <<END
primitive kept ocf:systole:Dummy params fake=to-be-hidden op monitor interval=10s
location kept-on-a kept 50: a
property stonith-enabled=false
commit
END
crm resource secret stash kept fake
crm node attribute a set keepsake 1
if crm help console | grep -q passwd; then echo tell-no-one-at-all | crm console passwd keepsake; echo keepsake >expected/account; fi
if [ -e /var/lib/systole/checks.json ]; then
	crm configure alert diary file select problems to /var/log/diary.log
	crm configure primitive broken ocf:systole:Dummy params state=/nowhere/state
	until grep -q '"received"' "$(find /var/lib/systole -name alerts)" && grep -q '"http://' /var/lib/systole/checks.json; do sleep 1; done
fi
echo 'correct horse battery' >backup.key
if crm help cluster backup | grep -q key-file; then crm cluster backup --key-file backup.key backup; else rm backup.key; crm cluster backup backup; fi
crm configure show xml >expected/configuration.xml
crm history events -o json >expected/events.json || rm expected/events.json`

// TestSaveStoredData writes what a pair of an earlier release has stored to the test data of integration/stored.
func TestSaveStoredData(t *testing.T) {
	commits := strings.Fields(os.Getenv(saveVariable))
	if commits == nil {
		t.Skip("it rewrites test data: make stored-data runs it")
	}
	for _, commit := range commits {
		t.Run(commit, func(t *testing.T) {
			s := newSite(t, "a", "b")
			a, b := s.machines[0], s.machines[1]
			s.everywhere(t, "dpkg -i /root/build/*.deb\n"+slowMachines)
			s.installRelease(t, commit)
			run(t, a, "crm cluster init --name stored --bind 10.77.0.11; systemctl start systoled")
			until(t, a, "crm cluster token --quiet")
			token := labcluster.Token(run(t, a, "crm cluster token --quiet"))
			run(t, b, "crm cluster join a <<< "+token+"; systemctl start systoled")
			until(t, a, "crm status | grep 'Online:.* a b'")
			if _, err := try(t, a, "crm help template | grep -w vip"); err == nil {
				for _, m := range s.machines {
					until(t, m, "crm template vip --apply --yes service=nginx address="+vip.String())
				}
			}
			run(t, a, storeEverything)
			run(t, b, "systemctl stop systoled")
			run(t, a, "systemctl kill systoled; sleep 5; systemctl stop systoled")

			tree := t.TempDir()
			save := exec.Command("sh", "-ec", `cp -a "$1/var/lib/systole" a; cp -a "$2/var/lib/systole" b
				cp -a "$1/root/expected" "$1"/root/backup* .
				[ ! -d "$1/etc/systole/templates" ] || cp -a "$1/etc/systole/templates" .
				tar czf "$3" *`, "sh", a.root, b.root, storedData(t, commit))
			save.Dir = tree
			if out, err := save.CombinedOutput(); err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
		})
	}
}

func storedData(t *testing.T, commit string) string {
	path, err := filepath.Abs("../../stored/testdata/" + commit + ".tar.gz")
	must(t, err)
	return path
}
