package cluster

import (
	"bytes"
	"errors"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/consensus/transport"
)

func TestBackupAndRestore(t *testing.T) {
	w := newWorld(t)
	a := w.begin()
	r, err := a.server.backup(t.Context(), backupRequest{})
	if err != nil {
		t.Fatal(err)
	}
	for _, secret := range [][]byte{a.dir.trust.Keys[0]} {
		if bytes.Contains(r.Archive, secret) {
			t.Error("the backup holds the cluster key")
		}
	}
	path := t.TempDir()
	o := RestoreOptions{Dir: path, Addr: "10.0.0.1:7737", Node: "n2", User: "tester", Now: w.now()}
	_, err = Restore(t.Context(), bytes.NewReader(r.Archive), o)
	wantRefusal(t, err, api.CodeUnsafe, "still running (n1)", "crm -F")
	forced := o
	forced.Dir, forced.Force = t.TempDir(), true
	if _, err := Restore(t.Context(), bytes.NewReader(r.Archive), forced); err != nil {
		t.Errorf("forced: %v", err)
	}
	a.stop()
	report, err := Restore(t.Context(), bytes.NewReader(r.Archive), o)
	if err != nil {
		t.Fatal(err)
	}
	// n1 was only stopped, so it may have a newer configuration than the backup, and the only copy of the secrets.
	if !strings.Contains(strings.Join(report.Done, "\n"), "Node n1 must rejoin the cluster: move the contents") {
		t.Errorf("report: %q", report.Done)
	}
	d, err := OpenDir(path)
	if err != nil {
		t.Fatal(err)
	}
	if id := d.Identity(); id.Node != "n2" || id.Cluster != "test" || !id.Bootstrap || id.ClusterID == a.dir.Identity().ClusterID {
		t.Errorf("identity: %+v", id)
	}
	first, err := d.FirstCIB()
	if err != nil {
		t.Fatal(err)
	}
	doc, err := cib.ParseCIB(first)
	if err != nil {
		t.Fatalf("the restored CIB: %v\n%s", err, first)
	}
	text := doc.String()
	for _, want := range []string{`id="vip"`, `<node id="2" uname="n2">`, `<instance_attributes id="i"/>`} {
		if !strings.Contains(text, want) {
			t.Errorf("the restored CIB lacks %s:\n%s", want, text)
		}
	}
	for _, not := range []string{"n1", "node_state"} {
		if strings.Contains(text, not) {
			t.Errorf("the restored CIB still holds %s:\n%s", not, text)
		}
	}
}

// What only the cluster knew of its resources is in the backup for who has the passphrase, and for nobody else.
func TestBackupHoldsSecrets(t *testing.T) {
	w := newWorld(t)
	a := w.begin()
	const plain, pass = "the database's password", "correct horse"
	a.server.o.Secrets = func() (Secret, int, error) { return Secret(plain), 1, nil }
	without, err := a.server.backup(t.Context(), backupRequest{})
	if err != nil || without.Left != 1 {
		t.Errorf("without a passphrase: %d are left out, %v", without.Left, err)
	}
	_, err = a.server.backup(t.Context(), backupRequest{Secret("short")})
	wantRefusal(t, err, api.CodeUsage, "at least 8")
	r, err := a.server.backup(t.Context(), backupRequest{Secret(pass)})
	if err != nil || r.Left != 0 {
		t.Fatal(r.Left, err)
	}
	_, _, sealed, err := unpack(bytes.NewReader(r.Archive))
	if err != nil || sealed == nil || bytes.Contains(sealed, []byte("password")) {
		t.Fatalf("sealed: %q, %v", sealed, err)
	}
	a.stop()
	restore := func(archive []byte, o RestoreOptions) (kept string, err error) {
		o.Dir, o.Addr, o.Node, o.Now = t.TempDir(), "10.0.0.1:1", "n1", w.now()
		o.KeepSecrets = func(plain Secret, keys [][]byte) error {
			if len(keys) != 1 {
				t.Errorf("%d keys", len(keys))
			}
			kept = string(plain)
			return nil
		}
		_, err = Restore(t.Context(), bytes.NewReader(archive), o)
		return kept, err
	}
	if kept, err := restore(r.Archive, RestoreOptions{Passphrase: Secret(pass)}); kept != plain || err != nil {
		t.Errorf("restored %q, %v", kept, err)
	}
	_, err = restore(r.Archive, RestoreOptions{})
	wantRefusal(t, err, api.CodeUsage, "--key-file", "--no-secrets")
	_, err = restore(r.Archive, RestoreOptions{Passphrase: Secret("correct house")})
	wantRefusal(t, err, int(exit.DataErr), "the passphrase is wrong")
	for name, archive := range map[string][]byte{"left behind": r.Archive, "none": without.Archive} {
		if kept, err := restore(archive, RestoreOptions{NoSecrets: name == "left behind"}); kept != "" || err != nil {
			t.Errorf("%s: %q, %v", name, kept, err)
		}
	}
}

// Nothing but the whole file with its passphrase opens.
func FuzzUnseal(f *testing.F) {
	good, err := seal(Secret("x"), Secret("passphrase"))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(good[:len(good)-1])
	f.Add([]byte(sealMagic))
	f.Add(bytes.Replace(good, []byte("1"), []byte("2"), 1))
	f.Fuzz(func(t *testing.T, sealed []byte) {
		if plain, err := unseal(sealed, Secret("passphrase")); err == nil && !bytes.Equal(sealed, good) {
			t.Errorf("%q opens as %d bytes", sealed, len(plain))
		}
	})
}

func TestRestoreRefusesWhatIsNoBackup(t *testing.T) {
	good, err := archive(manifest{Format: backupFormat, Cluster: "c", Node: "n1"}, []byte("<cib><configuration/></cib>"), nil)
	if err != nil {
		t.Fatal(err)
	}
	newer, err := archive(manifest{Format: 9, Cluster: "c"}, []byte("<cib><configuration/></cib>"), nil)
	if err != nil {
		t.Fatal(err)
	}
	noCIB, err := archive(manifest{Format: backupFormat, Cluster: "c"}, []byte("<x/>"), nil)
	if err != nil {
		t.Fatal(err)
	}
	for name, b := range map[string][]byte{"empty": nil, "text": []byte("hello"), "cut": good[:len(good)/2], "newer": newer, "no CIB": noCIB} {
		_, err := Restore(t.Context(), bytes.NewReader(b), RestoreOptions{Dir: t.TempDir(), Addr: "10.0.0.1:1", Node: "n1", Now: time.Now()})
		if err == nil {
			t.Errorf("%s: restored", name)
			continue
		}
		wantRefusal(t, err, int(exit.DataErr), "backup")
	}
	if _, err := Restore(t.Context(), bytes.NewReader(good), RestoreOptions{Dir: t.TempDir(), Addr: "10.0.0.1:1", Node: "n1", Now: time.Now()}); err != nil {
		t.Errorf("a good one: %v", err)
	}
}

func TestRecover(t *testing.T) {
	w, a, b, c := three(t)
	w.set("n3", func(m *Member) { m.Voter = true })
	for _, n := range []*testNode{a, b, c} {
		if err := n.server.reconcile(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	a.stop()
	servers := w.list()
	rebuilt := 0
	var report Report
	try := func(lost ...string) (err error) {
		report, err = Recover(t.Context(), RecoverOptions{Dir: a.dir.Path(), Lost: lost, User: "tester", Now: w.now(),
			Servers: func() ([]Member, error) { return servers, nil },
			Rebuild: func() error {
				rebuilt++
				servers = servers[:1]
				return nil
			}})
		return err
	}
	wantRefusal(t, try("n2", "n3"), api.CodeUnsafe, "still responding: n2, n3.")
	b.stop()
	wantRefusal(t, try("n2", "n3"), api.CodeUnsafe, "still responding: n3.")
	c.stop()
	wantRefusal(t, try("n2"), api.CodeUnsafe, "--lost n3")
	wantRefusal(t, try(), api.CodeUnsafe, "--lost n2 --lost n3")
	wantRefusal(t, try("n2", "n3", "n4"), api.CodeNoSuch, "n4 is not one of the other voters", "n2, n3")
	if rebuilt != 0 {
		t.Fatal("the store was rebuilt in spite of a refusal")
	}
	if err := try("n2", "n3"); err != nil {
		t.Fatal(err)
	}
	if rebuilt != 1 {
		t.Errorf("rebuilt %d times", rebuilt)
	}
	if advice := report.Done[len(report.Done)-1]; !strings.Contains(advice, "move the contents") { // n3 may have the last changes
		t.Errorf("the advice for a lost node: %s", advice)
	}
	d, err := OpenDir(a.dir.Path())
	if err != nil {
		t.Fatal(err)
	}
	if tr := d.Trust(); tr.Revoked["n2"] == 0 || tr.Revoked["n3"] == 0 || tr.Revoked["n1"] != 0 {
		t.Errorf("revoked: %v", tr.Revoked)
	}
	if old := b.dir.Trust().Keys[0]; len(d.Trust().Keys) != 1 || string(d.Trust().Keys[0]) == string(old) {
		t.Error("a lost node's beats would still be heard: the cluster key is the old one")
	}
	if m := d.Members(); len(m) != 1 || m[0].Name != "n1" {
		t.Errorf("members: %v", m)
	}
	log, err := os.ReadFile(d.file(fileAudit))
	if err != nil || !strings.Contains(string(log), `"user":"tester","action":"recover","what":"node n1 alone; declared lost: n2, n3"`) {
		t.Errorf("audit log: %s, %v", log, err)
	}
	wantRefusal(t, try("n2", "n3"), api.CodeNoSuch, "none")
}

func TestRecoverReportsAFailedRebuild(t *testing.T) {
	w, a, b, c := three(t)
	a.stop()
	b.stop()
	c.stop()
	boom := errors.New("store is locked")
	servers := func() ([]Member, error) { return w.list(), nil }
	_, err := Recover(t.Context(), RecoverOptions{Dir: a.dir.Path(), Lost: []string{"n2"}, Now: w.now(), Servers: servers, Rebuild: func() error { return boom }})
	if !errors.Is(err, boom) {
		t.Errorf("got %v", err)
	}
	d, err := OpenDir(a.dir.Path())
	if err != nil || len(d.Members()) != 3 || len(d.Trust().Revoked) != 0 {
		t.Errorf("after the failure: %v, %v", d.Members(), err)
	}
}

func TestStatusNamesALostQuorum(t *testing.T) {
	w, a, b, _ := three(t)
	st, err := a.server.status(t.Context(), struct{}{})
	if err != nil {
		t.Fatal(err)
	}
	if st.Voters != 2 || st.Majority != 2 || st.Online != 2 || !st.HasCAKey || st.DC != "n1" {
		t.Errorf("status: %+v", st)
	}
	if len(st.Warnings) != 1 || !strings.Contains(st.Warnings[0], "only two of them have a vote") {
		t.Errorf("warnings: %q", st.Warnings)
	}
	w.dc = ""
	if got := strings.Join(a.server.Warnings(t.Context()), "\n"); !strings.Contains(got, "There is no DC at the moment.") || strings.Contains(got, "Quorum is lost") {
		t.Errorf("an election, with all nodes there: %s", got)
	}
	b.stop()                                       // the CIB goes on calling it online
	for _, w.unknown = range []bool{false, true} { // true: started again without a majority
		got := strings.Join(a.server.Warnings(t.Context()), "\n")
		if !strings.Contains(got, "Quorum is lost: the cluster has 2 voters, and there is no answer from n2") || !strings.Contains(got, `"crm cluster recover --lost n2"`) {
			t.Errorf("warnings: %s", got)
		}
	}
}

// The node says what a pair needs, and that is never a recovery.
func TestPairIsNotWarnedOfItsVotes(t *testing.T) {
	w := newWorld(t)
	a := w.begin()
	b := w.join("n2", a)
	w.set("n2", func(m *Member) { m.Voter = true })
	w.dc = ""
	b.stop()
	if got := strings.Join(a.server.Warnings(t.Context()), "\n"); got != "There is no DC at the moment." {
		t.Errorf("warnings: %s", got)
	}
}

// A node that has missed the replacement of the CA is advised to join again, and cannot recover while the others run.
func TestNodeWithTheOldCA(t *testing.T) {
	w, a, b, c := three(t)
	c.stop()
	_, err := a.server.rotate(t.Context(), RotateRequest{CA: true})
	wantRefusal(t, err, api.CodeTemporary, "--force, after which the absent nodes must be removed and join again")
	report, err := a.server.rotate(t.Context(), RotateRequest{CA: true, Force: true})
	output := strings.Join(report.Done, "\n")
	if err != nil || strings.Contains(output, "fetch") || strings.Count(output, "crm cluster remove n3") != 1 {
		t.Errorf("report: %s, %v", output, err)
	}

	back := w.open(c.dir.Path())
	w.dc = ""
	got := strings.Join(back.server.Warnings(t.Context()), "\n")
	if !strings.Contains(got, "Node n3 is locked out") || strings.Contains(got, "recover") || len(back.server.JoinProblems()) != 1 {
		t.Errorf("warnings on n3: %s", got)
	}
	if got := strings.Join(a.server.Warnings(t.Context()), "\n"); strings.Contains(got, "locked out") {
		t.Errorf("warnings on n1, which has the new CA: %s", got)
	}
	back.stop()

	recoverOnN3 := func() error {
		_, err := Recover(t.Context(), RecoverOptions{Dir: c.dir.Path(), Lost: []string{"n1", "n2"}, Now: w.now(),
			Servers: func() ([]Member, error) { return w.list(), nil }, Rebuild: func() error { return nil }})
		return err
	}
	wantRefusal(t, recoverOnN3(), api.CodeUnsafe, "still responding: n1, n2.")
	a.stop()
	b.stop()
	if err := recoverOnN3(); err != nil {
		t.Errorf("with the others off: %v", err)
	}
}

func TestRecoverIsRefusedForAnUnknownMember(t *testing.T) {
	w, a, b, c := three(t)
	a.stop()
	b.stop()
	servers := w.list()[:2]
	servers[1].Addr = c.fabric.Addr()
	_, err := Recover(t.Context(), RecoverOptions{Dir: a.dir.Path(), Lost: []string{"n2"}, Now: w.now(),
		Servers: func() ([]Member, error) { return servers, nil }, Rebuild: func() error { return nil }})
	wantRefusal(t, err, api.CodeUnsafe, "still responding")
}

func TestDistrustDoesNotLockOutAnAbsentNode(t *testing.T) {
	w, a, b, _ := three(t)
	b.stop()
	_, err := a.server.remove(t.Context(), RemoveRequest{Node: "n3", Force: true, Distrust: true})
	wantRefusal(t, err, api.CodeTemporary, "n3 was removed, but its copies of the keys are still valid", "node n2", "rotate-keys --ca")
	if got := strings.Join(a.server.Warnings(t.Context()), "\n"); !strings.Contains(got, `"crm cluster rotate-keys --ca" again`) {
		t.Errorf("warnings: %s", got)
	}
	back := w.start(b.dir.Path())
	if _, err := a.server.rotate(t.Context(), RotateRequest{CA: true}); err != nil {
		t.Fatal(err)
	}
	wantAllConnected(t, a, back)
	if n := len(back.dir.Trust().Authorities); n != 1 {
		t.Errorf("n2 trusts %d CAs", n)
	}
}

// withoutStreams returns another address of a node, which passes on only UDP.
func withoutStreams(t *testing.T, n *testNode) (addr string) {
	relay, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { relay.Close() })
	inside, err := net.ResolveUDPAddr("udp", n.fabric.Addr())
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		var outside net.Addr
		packet := make([]byte, 1<<16)
		for {
			size, from, err := relay.ReadFrom(packet)
			if err != nil {
				return
			}
			to := outside
			if from.String() != inside.String() {
				outside, to = from, inside
			}
			_, _ = relay.WriteTo(packet[:size], to) // like a datagram that is lost
		}
	}()
	return relay.LocalAddr().String()
}

func TestRecoverIsRefusedWhileOnlyTCPIsBlocked(t *testing.T) {
	w, a, b, c := three(t)
	a.stop()
	c.stop()
	servers := w.list()[:2]
	servers[1].Addr = withoutStreams(t, b)
	if err := a.dir.setMembers(servers); err != nil {
		t.Fatal(err)
	}
	peers := map[string][]string{"n1": {servers[1].Addr}}
	defer transport.OpenMesh(b.fabric, transport.MeshOptions{Name: "n2", Own: []string{servers[1].Addr}, Peers: peers}).Close()
	_, err := Recover(t.Context(), RecoverOptions{Dir: a.dir.Path(), Lost: []string{"n2"}, Now: w.now(),
		Servers: func() ([]Member, error) { return servers, nil }, Rebuild: func() error { return nil }})
	wantRefusal(t, err, api.CodeUnsafe, "still responding")
}
