package cluster

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/crm/consensus/transport"
)

// Wherever a crash comes, the key that the secrets are sealed with is on the disk. Afterwards it is not.
func TestKeyOutlivesWhatItSeals(t *testing.T) {
	rotation := func(t Trust) Trust { return t.installing(random(32), nil).using(false, time.Now()).removing() }
	for name, steps := range map[string][]func(Trust) Trust{
		"recovery":                 {func(t Trust) Trust { return t.forSoleSurvivor([]string{"n2"}, time.Now()) }},
		"away for a rotation":      {rotation},
		"away for two":             {func(t Trust) Trust { return rotation(rotation(t)) }},
		"a crash in each of three": {rotation, rotation, rotation},
	} {
		t.Run(name, func(t *testing.T) {
			path := t.TempDir()
			if _, err := Init(InitOptions{Dir: path, Cluster: "c", Node: "n1", Addr: "10.0.0.1:7737", Now: time.Now()}); err != nil {
				t.Fatal(err)
			}
			boot := func() *Dir {
				d, err := OpenDir(path)
				if err != nil {
					t.Fatal(err)
				}
				return d
			}
			sealedWith := boot().VaultKeys()[0]
			for _, step := range steps {
				d := boot()
				if _, err := d.adopt(step(d.Trust())); err != nil {
					t.Fatal(err)
				}
				if d.Reseal(func([][]byte) error { return errors.New("power cut") }) == nil {
					t.Error("no error from Reseal")
				}
				if !slices.ContainsFunc(boot().VaultKeys(), func(k []byte) bool { return bytes.Equal(k, sealedWith) }) {
					t.Fatal("the key of the secrets is gone")
				}
				if len(boot().Credentials().Keys) != 1 {
					t.Error("a former key is accepted from other nodes")
				}
			}
			if err := boot().Reseal(func(keys [][]byte) error { sealedWith = keys[0]; return nil }); err != nil {
				t.Fatal(err)
			}
			if keys := boot().VaultKeys(); len(keys) != 1 || !bytes.Equal(keys[0], sealedWith) {
				t.Errorf("%d keys are left, want only the one that seals", len(keys))
			}
		})
	}
}

// A restore that is cut short leaves no cluster without its secrets, and can be repeated.
func TestRestoreCutShort(t *testing.T) {
	sealed, err := seal(Secret("x"), Secret("passphrase"))
	if err != nil {
		t.Fatal(err)
	}
	backup, err := archive(manifest{Format: backupFormat, Cluster: "c"}, []byte("<cib><configuration/></cib>"), sealed)
	if err != nil {
		t.Fatal(err)
	}
	o := RestoreOptions{Dir: t.TempDir(), Addr: "10.0.0.1:1", Node: "n1", Now: time.Now(), Passphrase: Secret("passphrase")}
	for _, cut := range []error{os.ErrClosed, nil} {
		o.KeepSecrets = func(Secret, [][]byte) error { return cut }
		_, err := Restore(t.Context(), bytes.NewReader(backup), o)
		if _, opened := OpenDir(o.Dir); !errors.Is(err, cut) || errors.Is(opened, ErrNoCluster) != (cut != nil) {
			t.Errorf("cut by %v: restore says %v, the directory %v", cut, err, opened)
		}
	}
}

// A recovery is cut short when the store is rebuilt, and is repeated. Then the lost nodes boot with their old files.
func TestLostNodesReturn(t *testing.T) {
	w, a, b, c := three(t)
	for _, n := range []*testNode{a, b, c} {
		if err := n.server.reconcile(t.Context()); err != nil {
			t.Fatal(err)
		}
		n.server.probeMembership(t.Context())
	}
	if err := b.reaches(c); err != nil {
		t.Fatal("members do not talk:", err)
	}
	for _, n := range []*testNode{a, b, c} {
		n.stop()
	}
	if _, err := Recover(t.Context(), RecoverOptions{Dir: a.dir.Path(), Lost: []string{"n2"}, Now: w.now(),
		Servers: func() ([]Member, error) { return w.list()[:1], nil }, Rebuild: func() error { return nil }}); err != nil {
		t.Fatal(err)
	}
	w.dc = "n2"
	b, c = w.start(b.dir.Path()), w.start(c.dir.Path())
	w.start(a.dir.Path())
	b.server.probeMembership(t.Context())
	if c.reaches(b) == nil || b.reaches(c) == nil {
		t.Error("the lost nodes can make a majority")
	}
	if err := c.reaches(b); errors.Is(err, transport.ErrDisowned) {
		t.Errorf("a node that is out itself would make a member stay out too: %v", err)
	}
	if got := strings.Join(b.server.Warnings(t.Context()), " "); !strings.Contains(got, "Node n2 was removed") {
		t.Errorf("warnings: %q", got)
	}
}
