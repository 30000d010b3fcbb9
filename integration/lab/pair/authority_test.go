package pair

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"systole/integration/lab"
)

const hostName = "blog.example.org"

// authority is pebble, a certificate authority on the test's own address. It validates names as a public one does.
type authority struct {
	*machines
	roots *x509.CertPool
}

// startAuthority also gives the site its names. The test has a mount namespace of its own.
func (m *machines) startAuthority() authority {
	dir := m.TempDir()
	hosts := filepath.Join(dir, "hosts")
	m.must(os.WriteFile(hosts, fmt.Appendf(nil, "127.0.0.1 localhost\n%s %s www.example.org\n", address, hostName), 0o644))
	m.must(syscall.Mount(hosts, "/etc/hosts", "", syscall.MS_BIND, ""))
	m.Cleanup(func() { m.must(syscall.Unmount("/etc/hosts", syscall.MNT_DETACH)) })

	pebble := exec.CommandContext(m.Context(), "sh", "-ec", `
		openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -out certificate -subj /CN=pebble
		echo '{"pebble": {"listenAddress": "10.77.0.1:14000", "managementListenAddress": "10.77.0.1:15000",
			"certificate": "certificate", "privateKey": "key", "httpPort": 80, "tlsPort": 443}}' > config
		PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 PEBBLE_AUTHZREUSE=0 exec pebble -config config`)
	pebble.Dir = dir
	m.must(pebble.Start())
	m.Cleanup(func() { _ = pebble.Wait() }) // it is killed
	for _, n := range m.Nodes {
		m.run(n, `printf 'server = https://10.77.0.1:14000/dir\nno-verify-ssl = true\nno-eff-email = true\n' >> /etc/letsencrypt/cli.ini; sync`)
	}
	root, err := m.try(m.a, "curl --silent --insecure --retry 6 --retry-connrefused https://10.77.0.1:15000/roots/0")
	m.must(err)
	for _, n := range m.Nodes {
		m.run(n, "echo '"+root+"' >> /etc/ssl/certs/ca-certificates.crt; sync")
	}
	ca := authority{m, x509.NewCertPool()}
	ca.roots.AppendCertsFromPEM([]byte(root))
	return ca
}

// serial returns the number of the site's certificate, which must be valid.
func (ca authority) serial() string { return ca.serialAt(address) }

func (ca authority) serialAt(server netip.Addr) string {
	ca.Helper()
	conn, err := tls.Dial("tcp", server.String()+":443", &tls.Config{ServerName: hostName, RootCAs: ca.roots})
	ca.must(err)
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0].SerialNumber.String()
}

// renew makes the certificate due, and runs what the timer would.
func (ca authority) renew(active *lab.Node) string {
	ca.Helper()
	before := ca.serial()
	ca.run(active, `systemctl is-active systole-site-renew.timer
		sed -i 's/^# renew_before_expiry.*/renew_before_expiry = 10 years/' /srv/site/letsencrypt/renewal/site.conf
		systemctl start systole-site-renew || { journalctl -u systole-site-renew; exit 1; }`)
	after := ca.serial()
	if after == before {
		ca.Fatalf("%s still presents the old certificate", active.Name)
	}
	return after
}
