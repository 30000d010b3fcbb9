package pair

import (
	"fmt"
	"net"
	"net/textproto"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/labcluster"
	"systole/integration/waittest"
)

const (
	hostingAddress = "10.77.0.21"
	// smallDatabase is what MariaDB needs to start in User-Mode Linux, and to fit on a small mirror.
	smallDatabase = `printf '[mysqld]\ninnodb_buffer_pool_size=32M\ninnodb_buffer_pool_size_max=32M\ninnodb_log_file_size=8M\n' >/etc/mysql/conf.d/lab.cnf
		systemctl restart mariadb`
	mirrorReady = "sleep 3; grep ds:UpToDate/UpToDate /proc/drbd; crm health" // the machines are too slow for --check
)

// hosting is a pair for docs/existing-server.md. The test is its customers, its mail relay and its backup server.
type hosting struct {
	*machines
	visits  map[string][]string // by customer, the stages at which the site was visited
	hostKey string              // the fingerprint that the customers know
	backup  string              // the backup server's directory
	mails   sync.Map            // the subjects that the relay has received
}

// TestExistingServer takes a server with five customers into a pair, and through the events of its later life.
func TestExistingServer(t *testing.T) {
	t.Setenv("SYSTOLE_ROOT", lab.Root("hosting"))
	h := &hosting{machines: newMachines(t, "apache2", "mariadb"), visits: map[string][]string{}}
	h.DetectWithin = h.Lab.DetectWithin(5 * time.Second)
	for _, n := range h.Nodes {
		n.Kernel = nil // PHP-FPM starts too
		h.blankDisk(n, 160)
	}
	h.relayMail()
	h.serveBackups()
	h.boot(smallDatabase + offline)
	scripts, err := filepath.Abs("testdata/existing-server")
	h.must(err)
	h.run(h.a, "/outside"+scripts+"/old-server")
	for _, name := range []string{"anna", "bert", "cleo", "dora", "emil"} {
		h.visits[name] = nil
	}
	h.hostKey = strings.TrimSpace(h.run(h.a, "ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub | cut -d ' ' -f 2 | cut -d : -f 2"))
	h.run(h.b, "useradd admin") // with the number of anna
	token := labcluster.Token(h.run(h.a, "crm cluster init --start"))
	h.run(h.b, "echo "+token+" | crm cluster join a --start")

	blocks, err := labcluster.Recipes("../../../docs/existing-server.md", "Move the server in")
	h.must(err)
	moveIn := labcluster.Commands(blocks[0])[0].Command + " --yes storage=/dev/ubdb dirs=/srv/emil,/var/lib/mysql,/var/www jobs=all same-ssh=yes"
	h.refused(h.a, moveIn, "admin")
	h.run(h.b, "usermod -u 2000 admin; groupmod -g 2000 admin")
	h.run(h.a, moveIn)
	h.setUpMail(h.b)
	h.works("moved-in", h.a)
	h.until(h.a, mirrorReady)

	h.run(h.a, "crm -w resource move web b; crm resource clear web")
	h.works("moved", h.b)
	h.until(h.b, mirrorReady)
	h.run(h.a, "test -e /run/machine-job")

	h.run(h.b, "/outside"+scripts+"/add-customer fred /var/www/fred")
	h.run(h.b, `crontab -r -u bert; gpasswd -d www-data bert; rm -r /var/www/bert /etc/php/8.2/fpm/pool.d/bert.conf /etc/apache2/sites-*/bert.conf
		rm -r /etc/letsencrypt/*/bert.test; userdel -f bert; systemctl reload apache2 php8.2-fpm`)
	h.visits["fred"] = nil
	delete(h.visits, "bert")
	h.run(h.b, "crm cluster copy --yes")
	h.until(h.b, mirrorReady)

	h.run(h.b, "sync") // SFTP does not
	h.b.PowerCut()
	h.until(h.a, "sleep 1; stonith_admin --confirm b")
	h.works("failed-over", h.a)
	h.run(h.a, "if id bert || ls /etc/apache2/sites-enabled/bert.conf; then exit 1; fi")

	h.must(h.b.WithDisk(768))
	h.blankDisk(h.b, 160)
	h.must(h.b.Boot(t.Context()))
	h.must(h.install(h.b, smallDatabase+offline))
	token = labcluster.Token(h.run(h.a, "crm cluster remove b --yes; crm cluster token"))
	h.run(h.b, "echo "+token+" | crm cluster join a --start")
	h.run(h.a, "crm template service --apply --yes name=web")
	h.run(h.b, "ls /etc/backup.exclude /var/log/apache2/fred")
	h.until(h.b, "sleep 3; grep ds:UpToDate/UpToDate /proc/drbd")
}

func (h *hosting) setUpMail(n *lab.Node) {
	h.run(n, "postconf -e 'relayhost = [10.77.0.1]:2525'; systemctl reload postfix@-")
}

// works uses every site and login at the virtual IP, and then waits for the mails, the customers' jobs and the backup.
func (h *hosting) works(stage string, active *lab.Node) {
	h.Helper()
	upload := filepath.Join(h.TempDir(), "upload")
	h.must(os.WriteFile(upload, []byte(stage), 0o644))
	for name := range h.visits {
		h.visits[name] = append(h.visits[name], stage)
		h.eventually(name+"'s site", func() error {
			page, err := h.fetch(name, "index.php?stage="+stage)
			return contains(page, err, append([]string{name + " on " + active.Name}, h.visits[name]...)...)
		})
		h.eventually(name+"'s login", func() error {
			_, err := curl("--insecure", "--hostpubsha256", h.hostKey, "--user", name+":secret-"+name, "--upload-file", upload, "sftp://"+hostingAddress+"/public/")
			return err
		})
	}
	for name := range h.visits {
		h.eventually(name+"'s mail", func() error {
			if _, arrived := h.mails.Load(name + " " + stage); !arrived {
				return os.ErrNotExist
			}
			return nil
		})
		h.eventually(name+"'s job", func() error {
			page, err := h.fetch(name, "job")
			return contains(page, err, active.Name+"\n"+stage)
		})
		h.eventually(name+"'s backup", func() error {
			parent := "www"
			if name == "emil" {
				parent = ""
			}
			saved, err := os.ReadFile(filepath.Join(h.backup, parent, name, "public/upload"))
			return contains(string(saved), err, stage)
		})
	}
	h.Logf("%s: all sites, logins, mails, jobs and backups work on %s", stage, active)
}

// fetch accepts only the certificate that was made for the site.
func (h *hosting) fetch(name, page string) (string, error) {
	certificate := filepath.Join(h.TempDir(), "site.pem")
	h.must(os.WriteFile(certificate, []byte(h.a.Log("../"+name+".pem")), 0o644))
	return curl("--cacert", certificate, "--resolve", name+".test:443:"+hostingAddress, "--user", "staff:door", "https://"+name+".test/"+page)
}

func curl(arguments ...string) (string, error) {
	output, err := exec.Command("curl", append([]string{"-sS", "--fail", "--noproxy", "*", "--max-time", "30"}, arguments...)...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%w: %s", err, output)
	}
	return string(output), nil
}

func contains(text string, err error, words ...string) error {
	for _, word := range words {
		if err == nil && !strings.Contains(text, word) {
			return fmt.Errorf("%q lacks %q", text, word)
		}
	}
	return err
}

func (h *hosting) eventually(what string, check func() error) {
	h.Helper()
	if err := waittest.Succeeds(h.Lab.Long(commandTime), 2*time.Second, check); err != nil {
		h.must(fmt.Errorf("%s: %w", what, err))
	}
}

func (h *hosting) serveBackups() {
	h.backup = h.TempDir()
	settings := filepath.Join(h.TempDir(), "rsyncd.conf")
	h.must(os.WriteFile(settings, []byte("reverse lookup = no\n[backup]\nread only = no\nuid = 0\ngid = 0\npath = "+h.backup+"\n"), 0o644))
	server := exec.CommandContext(h.Context(), "rsync", "--daemon", "--no-detach", "--port=8730", "--config="+settings)
	h.must(server.Start())
	h.Cleanup(func() { _ = server.Wait() }) // it is killed
}

func (h *hosting) relayMail() {
	listener, err := net.Listen("tcp", ":2525")
	h.must(err)
	h.Cleanup(func() { listener.Close() })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go h.receiveMail(textproto.NewConn(conn))
		}
	}()
}

// receiveMail ignores errors, because the test misses the mail then.
func (h *hosting) receiveMail(conn *textproto.Conn) {
	defer conn.Close()
	_ = conn.PrintfLine("220 relay")
	for command, err := conn.ReadLine(); err == nil && command != "QUIT"; command, err = conn.ReadLine() {
		if command == "DATA" {
			_ = conn.PrintfLine("354 go on")
			lines, _ := conn.ReadDotLines()
			for _, line := range lines {
				if subject, found := strings.CutPrefix(line, "Subject: "); found {
					h.mails.Store(subject, true)
				}
			}
		}
		_ = conn.PrintfLine("250 ok")
	}
}
