package oracle

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

// This file installs the twin and the pair, and gives them the same sites.

// side is the twin or the pair.
type side struct {
	clients
	t        *testing.T
	machines []*machine
	backend  *backend
	disk     string // the device with the data, or ""
}

// sides are the twin and the pair in the course of a year.
type sides struct {
	t          *testing.T
	year       year
	twin, pair *side
	cluster    *site // the pair's machines, with the methods that the other tests use

	sites, accounts []string // all that have ever existed
	// edited is the machine with settings that the owner has yet to copy, or nil.
	edited *machine
	// returned is the standby that has last returned.
	returned *machine
	// postponed are the commands that the standby gets when it is back.
	postponed []string
	// known has the kinds of the reported differences that no repair can end, by their subjects.
	known map[string]kind
}

func newSides(t *testing.T, y year) *sides {
	lab := newLab(t)
	cgroups, err := nscluster.MountCgroups(filepath.Join(lab.Dir, "cgroup"))
	must(t, err)
	t.Cleanup(func() { must(t, nscluster.RemoveCgroups(cgroups)) })
	must(t, exec.Command("ip", "address", "replace", outsider+"/32", "dev", "lo").Run())
	files, trusted := newCertificates(t, len(y.past)+len(y.steps))
	files["/root/shop.php"] = script(t, "owner/shop.php")

	s := &sides{t: t, year: y, sites: y.sites, known: map[string]kind{}}
	s.pair = newSide(t, lab, y.layout, "192.0.2.1", 1, "a", "b")
	s.twin = newSide(t, lab, y.layout, "192.0.2.2", 3, "twin")
	t.Cleanup(lab.Close)
	s.cluster = &site{t: t, pair: s.pair.machines}
	twin := s.twin.machines[0]
	s.pair.clients = clients{address: address, trusted: trusted}
	s.twin.clients = clients{address: twin.Addr.String(), trusted: trusted}
	for _, program := range []string{"crm", "systoled"} {
		must(t, os.Remove(twin.root+"/usr/sbin/"+program))
	}
	for _, m := range slices.Concat(s.pair.machines, s.twin.machines) {
		for path, text := range files {
			must(t, os.MkdirAll(filepath.Dir(m.root+path), 0o755))
			m.append(path, text)
		}
		m.cgroup = filepath.Join(cgroups, m.Name)
		m.boot()
		m.run("systemctl enable --quiet --now cron ssh")
	}
	switch y.layout {
	case serviceNginx:
		s.setUpService()
	case lampApache:
		s.setUpLampPair()
	default:
		s.setUpVIP()
	}
	return s
}

// newSide makes machines that are off, with the scripts of an owner who has no cluster.
func newSide(t *testing.T, lab *netlab.Lab, l layout, backendHost string, firstNumber int, names ...string) *side {
	must(t, exec.Command("ip", "address", "replace", backendHost+"/32", "dev", "lo").Run())
	s := &side{t: t, backend: newBackend(t, backendHost)}
	for i, name := range names {
		m := newMachine(t, lab, name, firstNumber+i, 3*time.Second)
		if out, err := exec.Command("bash", "-e", "owner/install.sh", m.root).CombinedOutput(); err != nil {
			t.Fatalf("install %s: %v: %s", name, err, out)
		}
		m.append(ownerScript, fmt.Sprintf("OFFICE=%s BACKEND=%s ADDRESS=%s\n", visitor, s.backend.address, address))
		m.addOwnerScripts("common", "night", l.server)
		s.machines = append(s.machines, m)
	}
	if l.hasData() {
		s.disk = attachDisk(t, filepath.Join(lab.Dir, "disk-"+names[0]), "500M", s.machines)
	}
	return s
}

// ownerScript has the functions of the directory owner. A later function replaces an earlier one with the same name.
const ownerScript = "/root/owner.sh"

func (m *machine) addOwnerScripts(names ...string) {
	for _, name := range names {
		m.append(ownerScript, script(m.t, "owner/"+name+".sh"))
	}
}

// asOwner returns a script that can call the owner's functions.
func asOwner(commands string) string { return ". " + ownerScript + "\n" + commands }

func (s *sides) writeSites() string {
	return "for site in " + strings.Join(s.sites, " ") + "; do write_site $site; done\n"
}

// installSites returns the commands that make a lone server.
func (s *sides) installSites() string {
	return "copy_certificate 0; install_shop; install_server\n" + s.writeSites() + "systemctl enable --quiet --now $SERVER\n"
}

// mountDisk returns the commands that give the twin its disk, with the options that any other file system has.
func (s *sides) mountDisk(dir string) string {
	return fmt.Sprintf("mkfs.ext4 -q -E nodiscard,lazy_itable_init=0 %[1]s; mount --mkdir %[1]s %[2]s\n", s.twin.disk, dir)
}

func (s *sides) formCluster() {
	a, b := s.pair.machines[0], s.pair.machines[1]
	a.run("crm cluster init --bind $OWN; systemctl enable --now systoled")
	b.append("/root/token", a.until("crm cluster token --quiet"))
	b.run("crm cluster join " + a.Addr.String() + " </root/token; systemctl enable --now systoled")
	s.cluster.awaitPair()
}

func (s *sides) setUpVIP() {
	const applications = "install_application shop 9000; install_application staging 9001; systemctl enable --quiet --now shop staging\n"
	for _, m := range slices.Concat(s.twin.machines, s.pair.machines) {
		m.run(asOwner(s.installSites() + applications))
	}
	s.formCluster()
	s.t.Log(s.pair.machines[0].run(asOwner("crm template vip --apply --yes address=$ADDRESS service=$SERVER tiebreaker=none")))
}

// setUpService begins with a machine that has been a lone server, and another that has only the packages.
func (s *sides) setUpService() {
	twin, a, b := s.twin.machines[0], s.pair.machines[0], s.pair.machines[1]
	twin.run(s.mountDisk("/var/www"))
	for _, m := range []*machine{twin, a} {
		m.run(asOwner(s.installSites() + "install_application shop 9000; systemctl enable --quiet --now shop"))
		for _, earlier := range s.year.past {
			m.run(asOwner(earlier.command()))
		}
	}
	for _, earlier := range s.year.past {
		s.remember(earlier)
	}
	b.run(asOwner("install_application shop 9000; systemctl daemon-reload"))
	s.formCluster()
	a.addOwnerScripts("service")
	b.addOwnerScripts("service")
	var out string
	var err error
	// The machines share a kernel, so the disk may seem to be in use while the other one inspects it.
	if !within(timeout, func() bool {
		out, err = a.try(asOwner("set_up_service " + s.pair.disk))
		return err == nil
	}) {
		s.t.Fatalf("the service cannot be set up:\n%s", describe(out, err))
	}
	s.t.Log(out)
	s.edited = a
}

func (s *sides) setUpLampPair() {
	s.twin.machines[0].run(asOwner(s.mountDisk("/srv/site") + s.installSites() + "create_tables; schedule_backups"))
	s.formCluster()
	for _, m := range s.pair.machines {
		m.addOwnerScripts("lamp-pair")
		m.run(asOwner("prepare_machine " + s.pair.disk + "\n" + s.writeSites()))
	}
	s.pair.machines[0].run(asOwner("create_site"))
	s.edited, _ = s.cluster.roles()
	s.t.Log(s.edited.run(asOwner("create_tables; renew_certificate 0; schedule_backups")))
}

// newCertificates returns the files of an authority, and of the sites' certificates from 0 to last, by their paths.
func newCertificates(t *testing.T, last int) (map[string]string, *x509.CertPool) {
	issue := func(cert, issuer *x509.Certificate, key, issuerKey *ecdsa.PrivateKey) string {
		cert.NotBefore, cert.NotAfter = time.Now().AddDate(0, 0, -1), time.Now().AddDate(0, 0, 90)
		der, err := x509.CreateCertificate(rand.Reader, cert, issuer, key.Public(), issuerKey)
		must(t, err)
		return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	}
	newKey := func() (*ecdsa.PrivateKey, string) {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		must(t, err)
		der, err := x509.MarshalPKCS8PrivateKey(key)
		must(t, err)
		return key, string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	}
	authorityKey, _ := newKey()
	authority := &x509.Certificate{IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	authority.Subject.CommonName = "authority"
	root := issue(authority, authority, authorityKey, authorityKey)
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM([]byte(root))
	files := map[string]string{"/etc/ssl/certs/ca-certificates.crt": root}
	for number := range last + 1 {
		key, keyText := newKey()
		cert := &x509.Certificate{SerialNumber: big.NewInt(int64(number + 1)), DNSNames: []string{"*.example.org", "*.example.net"}}
		cert.Subject.CommonName = shopName
		text, dir := issue(cert, authority, key, authorityKey), fmt.Sprint("/root/certificates/", number)
		files[dir+"/fullchain.pem"], files[dir+"/privkey.pem"], files[dir+"/combined.pem"] = text, keyText, text+keyText
	}
	return files, trusted
}
