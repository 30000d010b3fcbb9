package crmshpcs

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"systole/integration/namespaces/nscluster"
)

const sshdPath = "/usr/sbin/sshd"

// crmshReport lets crmsh collect its report from all nodes over ssh. As after the installation of our package, crmsh is
// the name of crmsh's program, and crm that of ours.
func (p *play) crmshReport() {
	p.Helper()
	theirs := filepath.Join(p.n.Dir, "crmsh")
	program, err := os.ReadFile(crmshPath)
	if err == nil {
		err = os.WriteFile(theirs, program, 0o755)
	}
	if err != nil {
		p.Fatal(err)
	}
	p.openSSH()
	for _, n := range p.c.Nodes {
		p.bind(n, filepath.Join(nscluster.Bin(), "crm"), crmshPath)
	}
	archive := filepath.Join(p.n.Dir, "evening")
	p.run([]string{theirs}, []step{{do: "report -Q " + archive, says: `The report is saved in`}})
	list, err := exec.CommandContext(p.Context(), "tar", "-tjf", archive+".tar.bz2").CombinedOutput()
	if err != nil {
		p.Fatalf("%v: %s", err, list)
	}
	for _, n := range p.c.Nodes {
		for _, file := range []string{"cib.xml", "events.txt", "systoled.log"} {
			if name := "evening/" + n.Name + "/" + file + "\n"; !strings.Contains(string(list), name) {
				p.Errorf("crmsh's report has no %s in\n%s", name, list)
			}
		}
	}
}

// openSSH lets root log in from node to node over ssh. All nodes share one home directory and one new key. No key of
// this machine is used.
func (p *play) openSSH() {
	p.Helper()
	home := filepath.Join(p.c.Lab.Dir, "home")
	key := filepath.Join(home, ".ssh", "id_ed25519")
	if err := os.MkdirAll(filepath.Dir(key), 0o700); err != nil {
		p.Fatal(err)
	}
	if out, err := exec.CommandContext(p.Context(), "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key).CombinedOutput(); err != nil {
		p.Fatalf("%v: %s", err, out)
	}
	public, err := os.ReadFile(key + ".pub")
	if err != nil {
		p.Fatal(err)
	}
	for name, text := range map[string]string{"authorized_keys": string(public), "known_hosts": "a,b,c " + string(public)} {
		if err := os.WriteFile(filepath.Join(filepath.Dir(key), name), []byte(text), 0o600); err != nil {
			p.Fatal(err)
		}
	}
	for _, n := range p.c.Nodes {
		p.bind(n, home, "/root")
		if out, err := n.Run(p.Context(), nil, "mkdir", "-p", "/run/sshd"); err != nil {
			p.Fatal(err, out)
		}
		argv := []string{sshdPath, "-D", "-e", "-f", "/dev/null"}
		for _, option := range []string{
			"HostKey=/root/.ssh/id_ed25519", "StrictModes=no", "PasswordAuthentication=no", "UsePAM=no", "PidFile=none",
			"SetEnv=SYSTOLE_CONF=" + filepath.Join(n.Dir, "systole.conf"),
		} {
			argv = append(argv, "-o", option)
		}
		if _, err := n.Spawn(nil, "sshd.log", argv...); err != nil {
			p.Fatal(err)
		}
	}
	for _, n := range p.c.Nodes[1:] {
		p.reach(n.Name)
	}
}

// reach waits until the first node can log in to a node.
func (p *play) reach(node string) {
	p.Helper()
	var out string
	var err error
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		if out, err = p.n.Run(p.Context(), p.env(), "ssh", "-o", "BatchMode=yes", "-o", "StrictHostKeyChecking=yes", node, "hostname"); err == nil {
			return
		}
	}
	p.Fatal(fmt.Errorf("ssh to %s: %w", node, err), out)
}
