package probe

import (
	"cmp"
	"errors"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/nstest"
	"systole/agents/support/check"
)

// repetitions is twice the number of broken connections after which MariaDB blocks a machine.
const repetitions = 200

// realServer is a server from Debian, with the checks that are run against it.
type realServer struct {
	name, program, script string
	env                   []string
	// complaint matches the lines of its log that are errors or warnings.
	complaint string
	// login is a command of the server's own client. Without it, the first check shows that the machine is admitted.
	login  string
	checks []realCheck
}

// realCheck is a check with the harm that the reference admits for it.
type realCheck struct {
	text       string
	complaints int // in all repetitions, at most
	blocked    bool
}

const (
	withPassword = " password-env=CHECK_TEST_PASSWORD"
	// firstAttempt is the one request by which a check learns that a server wants the PROXY protocol.
	firstAttempt = 1
)

func realServers() []realServer {
	mariadb := func(name, setup string, checks ...realCheck) realServer {
		return realServer{
			name: name, program: "mariadbd", script: mariadbScript, env: []string{"SETUP=" + setup},
			complaint: "Warning|ERROR", checks: checks,
			login: "mariadb --no-defaults --skip-ssl -h 192.0.2.1 -u app -psecret -e 'SELECT 1'",
		}
	}
	postgres := func(name, rule, setup string, checks ...realCheck) realServer {
		return realServer{
			name: name, program: "pg_isready", script: postgresScript, env: []string{"RULE=" + rule, "SETUP=" + setup},
			complaint: "FATAL|ERROR|WARNING|LOG", checks: checks,
		}
	}
	return []realServer{
		{name: "nginx", program: "nginx", script: nginxScript, complaint: `\[(warn|error|crit)\]`, checks: []realCheck{
			{text: "http"}, {text: "https"}, {text: "https port=444"}, {text: "/health"}, {text: "/health port=443"},
			{text: "/health port=81", complaints: firstAttempt},
			{text: "tcp port=80"}, {text: "tcp tls port=443"}, {text: "alive port=80"}, {text: "ping"},
		}},
		{name: "haproxy", program: "haproxy", script: haproxyScript, complaint: `web/\d`, checks: []realCheck{
			{text: "http"}, {text: "https"}, {text: "/health port=81", complaints: firstAttempt},
			{text: "tcp port=81"}, {text: "tcp port=443"}, {text: "tcp tls port=443"}, {text: "alive port=80"},
		}},
		mariadb("mariadb", "",
			realCheck{text: "mysql user=app" + withPassword}, realCheck{text: "mysql user=strict" + withPassword},
			realCheck{text: "tcp port=3306"}),
		mariadb("mariadb-no-user", "", realCheck{text: "mysql", complaints: repetitions}),
		mariadb("mariadb-user", "CREATE USER 'systole-check';", realCheck{text: "mysql"}),
		mariadb("mariadb-alive", "", realCheck{text: "alive port=3306", complaints: repetitions, blocked: true}),
		postgres("postgresql", "host all all all scram-sha-256", "",
			realCheck{text: "pgsql user=app database=postgres" + withPassword},
			realCheck{text: "pgsql"}, realCheck{text: "tcp port=5432"}, realCheck{text: "alive port=5432"}),
		postgres("postgresql-hostssl", "hostssl all all all scram-sha-256", "", realCheck{text: "pgsql"}),
		postgres("postgresql-trust", "host all all all trust", "", realCheck{text: "pgsql", complaints: repetitions}),
		postgres("postgresql-role", "host all all all trust", `CREATE ROLE "systole-check" LOGIN;`, realCheck{text: "pgsql"}),
		{name: "redis", program: "redis-server", script: redisScript, complaint: ".", checks: []realCheck{
			{text: "tcp port=6379"}, {text: "alive port=6379"},
			{text: `tcp port=6379 send="PING\r\nQUIT\r\n" expect=PONG`},
		}},
		{name: "unbound", program: "unbound", script: unboundScript, complaint: ".", checks: []realCheck{
			{text: "dns:localhost"}, {text: "dns:printer.example.org"}, {text: "alive port=53"},
			{text: "udp port=53 send=hex:000101000001000000000000096c6f63616c686f73740000010001 expect=hex:0001"},
		}},
		{name: "postfix", program: "postfix", script: postfixScript, complaint: "warning|error|lost connection", checks: []realCheck{
			{text: "smtp"}, {text: "smtp tls port=465"}, {text: "tcp port=25"},
			{text: "alive port=25", complaints: repetitions},
		}},
		{name: "dovecot", program: "dovecot", script: dovecotScript, complaint: "Warning|Error|Connection closed", checks: []realCheck{
			{text: "imap"}, {text: "imap tls port=993"}, {text: "imap user=app" + withPassword},
			{text: "pop3"}, {text: "pop3 tls port=995 user=app" + withPassword}, {text: "tcp port=143"},
			{text: "alive port=143", complaints: repetitions},
		}},
		{name: "slapd", program: "slapd", script: slapdScript, complaint: `connection lost|failure|err=[1-9]`, checks: []realCheck{
			{text: "ldap"}, {text: "ldap tls port=636 user=cn=app,dc=example" + withPassword}, {text: "tcp port=389"},
		}},
		{name: "vsftpd", program: "vsftpd", script: vsftpdScript, complaint: "FAIL|OOPS", checks: []realCheck{
			{text: "ftp"}, {text: "ftp user=anonymous" + withPassword}, {text: "tcp port=21"},
		}},
		{name: "sshd", program: "sshd", script: sshdScript, complaint: "kex_exchange|banner exchange", checks: []realCheck{
			{text: "tcp port=22"}, {text: "alive port=22", complaints: repetitions},
		}},
	}
}

// TestPoliteToRealServers repeats each check against its real server, from an address whose name resolves.
func TestPoliteToRealServers(t *testing.T) {
	if os.Getenv("SYSTOLE_LONG") == "" {
		t.Skip("a long test: make long runs it")
	}
	for _, s := range realServers() {
		t.Run(s.name, func(t *testing.T) {
			if _, err := exec.LookPath(s.program); err != nil {
				t.Skipf("needs the program %s", s.program)
			}
			if !nstest.IsolatedRoot(t) {
				return
			}
			t.Setenv("CHECK_TEST_PASSWORD", "secret")
			log := s.start(t)
			for _, c := range s.checks {
				s.repeat(t, c, log)
			}
		})
	}
}

func TestEachKindHasARealServer(t *testing.T) {
	covered := map[check.Kind]bool{}
	for _, s := range realServers() {
		for _, c := range s.checks {
			covered[parsed(t, c.text).Kind] = true
		}
	}
	for _, kind := range check.Kinds() {
		if (check.Spec{Kind: kind}).AsksTarget() && !covered[kind] {
			t.Errorf("no real server is checked with %s", kind)
		}
	}
}

func parsed(t *testing.T, text string) check.Spec {
	t.Helper()
	spec, err := check.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return spec
}

func checkRealServer(t *testing.T, text string) error {
	t.Helper()
	return Once(t.Context(), parsed(t, text+" timeout=10s"), netip.MustParseAddrPort("192.0.2.1:0"))
}

// start runs the server until the test ends, and returns its log.
func (s realServer) start(t *testing.T) *serverLog {
	nstest.NewWire(t)
	dir := "/run/server" // the servers' users cannot enter the test's own directory
	err := errors.Join(unix.Mount("tmpfs", "/run", "tmpfs", 0, "mode=755"), os.Mkdir(dir, 0o777), os.Chmod(dir, 0o777))
	if err != nil {
		t.Fatal(err)
	}
	const prepare = `exec >>log 2>&1
		printf '127.0.0.1 localhost\n192.0.2.1 director\n' >hosts
		mount --bind hosts /etc/hosts
		openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=server -keyout key.pem -out cert.pem
		chmod 644 key.pem
	`
	server := exec.Command("sh", "-ec", prepare+s.script+"\nexit")
	server.Dir = dir
	server.Env = append(os.Environ(), s.env...)
	// All processes of the server end with the shell, which is the first in their namespace.
	server.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID, Pdeathsig: syscall.SIGKILL}
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = server.Process.Kill()
		_ = server.Wait() // it reports the signal
	})
	log := &serverLog{path: filepath.Join(dir, "log")}
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(200 * time.Millisecond) {
		err := s.admits(t)
		if err == nil {
			return log
		}
		if time.Now().After(deadline) {
			t.Fatalf("the server does not start: %v\n%s", err, strings.Join(log.next(t), ""))
		}
	}
}

func (s realServer) admits(t *testing.T) error {
	if s.login == "" {
		return checkRealServer(t, s.checks[0].text)
	}
	return exec.Command("sh", "-c", s.login).Run()
}

// repeat runs one check many times, and logs a row of the table.
func (s realServer) repeat(t *testing.T, c realCheck, log *serverLog) {
	log.next(t)
	passed := 0
	for ; passed < repetitions; passed++ {
		if err := checkRealServer(t, c.text); err != nil {
			t.Errorf("%s fails after %d times: %v", c.text, passed, err)
			break
		}
		time.Sleep(5 * time.Millisecond) // a check that does not wait for the server must not flood it
	}
	lines := log.next(t)
	complaints, example := 0, ""
	isComplaint := regexp.MustCompile(s.complaint).MatchString
	for _, line := range lines {
		if isComplaint(line) {
			complaints++
			example = cmp.Or(example, line)
		}
	}
	blocked := s.admits(t) != nil
	t.Logf("%-18s %-36.36s passed %3d, lines %4d, complaints %3d, blocked %v",
		s.name, strings.TrimSuffix(c.text, withPassword), passed, len(lines), complaints, blocked)
	if complaints > c.complaints {
		t.Errorf("%s causes %d complaints, want at most %d: %s", c.text, complaints, c.complaints, example)
	}
	if blocked != c.blocked {
		t.Errorf("%s: blocked is %v, want %v", c.text, blocked, c.blocked)
	}
}

// serverLog is a log file with the position up to which it has been read.
type serverLog struct {
	path string
	read int
}

// next waits until the log has stopped growing, and returns the new lines.
func (l *serverLog) next(t *testing.T) (lines []string) {
	var text []byte
	for size := -1; size < len(text); {
		size = len(text)
		time.Sleep(300 * time.Millisecond)
		var err error
		if text, err = os.ReadFile(l.path); err != nil {
			t.Fatal(err)
		}
	}
	for line := range strings.Lines(string(text[l.read:])) {
		lines = append(lines, line)
	}
	l.read = len(text)
	return lines
}
