package nfs

import (
	"os"
	"path/filepath"
	"testing"
)

func TestUnlockSparesOtherClients(t *testing.T) {
	const withV3, onlyV4 = "-2 +3 +4 +4.1 +4.2\n", "-3 +4 +4.1 +4.2\n"
	stopped := t.TempDir()
	for name, c := range map[string]struct {
		threads, versions string
		remaining         []export
		unlocks           bool
	}{
		"the last export":                    {"8", withV3, nil, true},
		"an export of another file system":   {"8", withV3, []export{{dir: "/proc"}}, true},
		"an export of the same file system":  {"8", withV3, []export{{dir: t.TempDir()}}, false},
		"the same export for another client": {"8", withV3, []export{{dir: stopped}}, false},
		"a server without NFS 3":             {"8", onlyV4, nil, false},
		"no server":                          {"0", withV3, nil, false},
	} {
		p := paths{nfsd: t.TempDir()}
		for file, text := range map[string]string{"threads": c.threads, "versions": c.versions, "unlock_filesystem": ""} {
			if err := os.WriteFile(filepath.Join(p.nfsd, file), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		err := p.unlockIfUnused(stopped, c.remaining)
		written, _ := os.ReadFile(filepath.Join(p.nfsd, "unlock_filesystem"))
		if err != nil || (string(written) == stopped+"\n") != c.unlocks {
			t.Errorf("%s: wrote %q, %v", name, written, err)
		}
	}
}
