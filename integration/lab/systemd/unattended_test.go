package systemd

import (
	"crypto/rand"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"systole/integration/lab/labcluster"
)

// says runs a command that must end with a status and print some words.
func says(t *testing.T, m *machine, command string, status int, words ...string) string {
	t.Helper()
	output := run(t, m, "set +e; "+command+" 2>&1; echo status $?.")
	t.Logf("%s# %s\n%s", m.name, command, output)
	for _, want := range append(words, fmt.Sprintf("status %d.", status)) {
		if !strings.Contains(output, want) {
			t.Fatalf("%q is missing", want)
		}
	}
	return output
}

// initOf is the number of a machine's systemd outside the machine.
func initOf(t *testing.T, m *machine) (pid string) {
	err := filepath.WalkDir(m.cgroup, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.Name() != "init.scope" {
			return err
		}
		procs, err := os.ReadFile(filepath.Join(path, "cgroup.procs"))
		if err != nil {
			return err
		}
		pid, _, _ = strings.Cut(string(procs), "\n")
		return fs.SkipAll
	})
	if pid == "" {
		t.Fatalf("%s has no systemd: %v", m.name, err)
	}
	return pid
}

// enterMachine takes the place of ssh. Its last arguments are the host, which is the number of a process, and the command.
const enterMachine = `#!/bin/sh
shift $(($# - 2))
exec nsenter --all --target "$1" env -i HOME=/root PATH=/usr/sbin:/usr/bin sh -c "$2"
`

// TestPlaybook runs the example twice.
func TestPlaybook(t *testing.T) {
	s := newSite(t, "a", "b")
	dir := t.TempDir()
	secret := rand.Text() + rand.Text()
	inventory := fmt.Sprintf("[pair:vars]\nsystole_package=%s\nsystole_secret=%s\nvirtual_ip=%s\n[pair]\n", s.deb, secret, vip)
	for _, m := range s.machines {
		inventory += fmt.Sprintf("%s ansible_host=%s ansible_user=root ansible_python_interpreter=/usr/bin/python3\n", m.name, initOf(t, m))
	}
	if err := os.WriteFile(dir+"/inventory", []byte(inventory), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(dir+"/ssh", []byte(enterMachine), 0o700); err != nil {
		t.Fatal(err)
	}
	s.everywhere(t, "mkdir -p /etc/systole; "+slowMachines)
	play := func(changesOnA, changesOnB int, options ...string) {
		t.Helper()
		arguments := append([]string{"-i", dir + "/inventory", "../../../conf/examples/ansible/pair.yml"}, options...)
		play := exec.CommandContext(t.Context(), "ansible-playbook", arguments...)
		play.Env = append(os.Environ(), "HOME="+dir, "LC_ALL=C.UTF-8", "ANSIBLE_SSH_EXECUTABLE="+dir+"/ssh", "ANSIBLE_SSH_TRANSFER_METHOD=piped")
		output, err := play.CombinedOutput()
		t.Logf("%s", output)
		recap := fmt.Sprintf(`(?m)^a .*changed=%d .*failed=0 .*\nb .*changed=%d .*failed=0`, changesOnA, changesOnB)
		if err != nil || !regexp.MustCompile(recap).Match(output) {
			t.Fatalf("with %q, want %d and %d changes: %v", options, changesOnA, changesOnB, err)
		}
	}
	play(4, 3, "--extra-vars", "virtual_ip=10.77.0.9")
	play(1, 0, "--check") // the inventory has another address
	play(1, 0)
	play(0, 0, "--check")
	play(0, 0)
	s.watch(t)
	for _, m := range s.machines {
		if strings.Contains(string(m.journal()), secret) {
			t.Errorf("the secret is in the journal of %s", m.name)
		}
	}
}

// TestUnattended follows "Unattended setup" in docs/start.md on both machines at once. Then the founder is reinstalled, with the usual mistakes.
func TestUnattended(t *testing.T) {
	s := newSite(t, "a", "b")
	a, b := s.machines[0], s.machines[1]
	const (
		install  = "dpkg -i /root/build/*.deb; " + slowMachines
		form     = "crm cluster form 10.77.0.11 10.77.0.12 --secret-file /run/systole-secret"
		template = "crm template vip --apply --yes address=10.77.0.10 service=nginx"
		join     = "crm cluster join 10.77.0.12 --start --token-file /run/token"
		firewall = "nft 'add table inet closed; add chain inet closed in { type filter hook input priority 0; }; add rule inet closed in %s drop'"
	)
	s.everywhere(t, install+"; echo "+rand.Text()+rand.Text()+" > /run/systole-secret")
	s.everywhere(t, "{ "+form+"; "+template+"; } 2>&1 | tee /run/said")
	for _, m := range s.machines {
		says(t, m, "cat /run/said; crm configure show systole-template-vip", 0, "address=10.77.0.10", "tiebreaker=10.77.0.1")
		says(t, m, form, 0, "nothing changed")
		says(t, m, template, 0, "nothing changed")
	}
	says(t, a, template+" runs=once", 113, "runs cannot change")
	// Without steps to take, both machines load the configuration at the same moment.
	run(t, a, "crm -w resource stop vip services; crm -w configure delete vip service")
	s.everywhere(t, template+" 2>&1 | tee /run/said")
	for _, m := range s.machines {
		says(t, m, "cat /run/said", 0)
	}
	s.watch(t)

	run(t, a, "DEBIAN_FRONTEND=noninteractive dpkg --purge systole; test ! -e /etc/systole/templates; systemctl enable --now nginx; "+install)
	says(t, a, form, 108, "10.77.0.12 is already in a cluster")
	says(t, b, form, 0, "nothing changed")
	run(t, a, fmt.Sprintf(firewall, "ip saddr 10.77.0.12"))
	says(t, a, form+" --timeout 2s", 124, "no cluster was formed")
	run(t, a, "nft delete table inet closed")

	run(t, a, "echo "+labcluster.Token(run(t, b, "crm cluster remove a; crm cluster token"))+" > /run/token")
	says(t, a, "crm cluster init --start", 0, "crm cluster join 10.77.0.11 --start")
	says(t, a, "crm cluster init --start", 0, "nothing changed")
	says(t, a, join, 108, "is not one of its nodes")
	run(t, a, "rm -r /var/lib/systole")
	says(t, a, join, 108, "former cluster")
	says(t, a, "crm cluster init --start", 108, "former cluster")
	run(t, a, "systemctl stop systoled; rm -rf /var/lib/systole")
	for _, protocol := range []string{"tcp", "udp"} {
		run(t, a, fmt.Sprintf(firewall, protocol+" dport 7737"))
		says(t, a, join, 69, "over "+strings.ToUpper(protocol)+",")
		run(t, a, "nft delete table inet closed")
	}
	says(t, a, join, 0, "a is online")
	says(t, a, join, 0, "nothing changed")
	says(t, a, form, 0, "nothing changed")
	says(t, a, template, 0, "The site is running")
	s.whole(t)
}
