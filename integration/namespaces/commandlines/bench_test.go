package commandlines

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"systole/crm/cli"
	"systole/crm/cli/cmdtree"
	"systole/crm/cli/ra"
	"systole/crm/cli/tools"
	"systole/crm/exit"
	"systole/integration/namespaces/nscluster"
)

// This file runs one command line, always from the same beginning.

// waitTimeout bounds one command.
const waitTimeout = 2 * time.Minute

// bench is a directory with CIB files, and a cluster of one node. Its daemon is today's, so only the command-line programs differ.
type bench struct {
	files         map[string]string
	socket        string
	cluster       string // its state at the beginning
	configuration string // the part of that state that is in the CIB
	known         map[string]outcome
}

// outcome is what a script can see of a command.
type outcome struct {
	status    exit.Code
	out, errs string
	written   string // the CIBs that have changed
}

func (o outcome) endsLike(other outcome) bool {
	return o.status == other.status && o.written == other.written
}

func newBench(t *testing.T) *bench {
	dir := inMemory(t)
	c, err := nscluster.Start(t.Context(), nscluster.Options{Dir: dir, Bin: nscluster.Bin(), Nodes: 1, Web: nscluster.Builtin(), Crowded: true, DetectWithin: 10 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Lab.Close)
	t.Chdir(inMemory(t))
	b := &bench{socket: c.Socket(c.Nodes[0]), known: map[string]outcome{}}
	env := map[string]string{"SYSTOLE_SOCKET": b.socket}
	must(t, env, onCluster, "crm -F -w configure load update -")
	must(t, env, "", "cibsecret set idle fake hidden")
	b.configuration = must(t, env, "", "cibadmin --query --scope=configuration")
	b.resetCluster(t)
	b.cluster = b.clusterState(t)
	b.files = makeFiles(t)
	b.resetFiles(t)
	return b
}

// inMemory returns a directory in which thousands of commands need not wait for a disk.
func inMemory(t *testing.T) string {
	dir := t.TempDir()
	if err := syscall.Mount("bench", dir, "tmpfs", 0, "mode=700"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	return dir
}

// makeFiles returns the files that the usages name.
func makeFiles(t *testing.T) map[string]string {
	env := map[string]string{"CIB_file": "cib.xml"}
	empty := must(t, env, "", "cibadmin --empty")
	write(t, "cib.xml", empty)
	must(t, env, onFile, "crm -F configure load update -")
	must(t, env, "", "crm_simulate --in-place --quorum=1 --node-up=a --node-up=b --ticket-grant=T --ticket-standby=U")
	must(t, env, "", "crm_ticket --ticket=T --set-attr=owner --attr-value=north")
	must(t, env, "", "crm_attribute --node=a --lifetime=reboot --name=rack --update=now")
	must(t, env, "", "crm_attribute --node=a --promotion=db --update=5")
	doc := must(t, env, "", "cibadmin --query")
	other := strings.Replace(doc, `value="false"`, `value="off"`, 1)
	write(t, "other.xml", other)
	patch := inProcess(t, env, "", "crm_diff --original=cib.xml --new=other.xml").out
	return map[string]string{
		"cib.xml": doc, "other.xml": other, "shadow.s": other, "empty.xml": empty, "patch.xml": patch,
		"node.xml": `<node id="2" uname="b" description="file"/>`, "more.crm": "primitive more ocf:systole:Dummy\n",
	}
}

// run runs a line on the programs of a release, or remembers how it ended.
func (b *bench) run(t *testing.T, r release, tool, line string) outcome {
	key := r.name + " " + tool + " " + line
	if o, ok := b.known[key]; ok {
		return o
	}
	line, isLive := strings.CutPrefix(line, live)
	env := []string{"CIB_shadow_dir=.", "CRM_meta_on_node=a", "OCF_RESOURCE_INSTANCE=db", "OCF_RESKEY_ip=192.0.2.1", "EDITOR=true"}
	env = append(env, "SYSTOLE_SOCKET="+b.socket)
	if !isLive {
		env = append(env, "CIB_file=cib.xml")
	}
	if tool == "crm_shadow" {
		env = append(env, "CIB_shadow=s")
	}
	o := r.execute(t, env, b.files["node.xml"], tool+" "+line)
	o.written = b.resetFiles(t)
	if isLive {
		state := b.clusterState(t)
		if state != b.cluster {
			o.written += state
			b.resetCluster(t)
			if b.clusterState(t) != b.cluster {
				t.Fatalf("%s cannot be undone:\n%s", key, b.clusterState(t))
			}
		}
	}
	b.known[key] = o
	return o
}

// execute starts the release's crm, which answers to the name of every tool.
func (r release) execute(t *testing.T, env []string, input, line string) outcome {
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	var out, errs bytes.Buffer
	cmd := exec.CommandContext(ctx, filepath.Join(r.bin, "crm"))
	cmd.Args = words(line)
	cmd.Env = append(env, "PATH=/usr/bin:/bin", "HOME=.", "GOMAXPROCS=1")
	cmd.Stdin = strings.NewReader(input)
	cmd.Stdout = &out
	cmd.Stderr = &errs
	err := cmd.Run()
	if cmd.ProcessState == nil || ctx.Err() != nil {
		t.Fatalf("%s of %s: %v", line, r.name, err)
	}
	return outcome{status: exit.Code(cmd.ProcessState.ExitCode()), out: timeless(out.String()), errs: errs.String()}
}

func words(line string) []string {
	all := strings.Fields(line)
	for i := range all {
		all[i] = strings.ReplaceAll(all[i], "~", " ")
	}
	return all
}

// incidental is what depends on when a command ran, how long it took, and in how many steps it wrote.
var incidental = regexp.MustCompile(` (num_updates|cib-last-written|update-\w+)="[^"]*"|\b\d{10,11}\b|\d\d:\d\d:\d\d|[\d.]+ secs`)

func timeless(text string) string { return incidental.ReplaceAllString(text, "") }

// resetFiles undoes all changes in the directory, and returns what had become of the CIBs.
func (b *bench) resetFiles(t *testing.T) string {
	var written strings.Builder
	for _, name := range []string{"cib.xml", "other.xml", "empty.xml", "shadow.s", "shadow.t", "shadow.x"} {
		doc, _ := os.ReadFile(name) // a missing file counts as empty
		if string(doc) != b.files[name] {
			fmt.Fprintf(&written, "%s:\n%s\n", name, timeless(string(doc)))
		}
	}
	entries, err := os.ReadDir(".")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if b.files[e.Name()] == "" {
			os.RemoveAll(e.Name())
		}
	}
	for name, want := range b.files {
		doc, _ := os.ReadFile(name)
		if string(doc) != want {
			write(t, name, want)
		}
	}
	return written.String()
}

// clusterState is the configuration, and the transient attributes and the secret that the usages name.
func (b *bench) clusterState(t *testing.T) string {
	env := map[string]string{"SYSTOLE_SOCKET": b.socket}
	state := must(t, env, "", "cibadmin --query --scope=configuration")
	state += inProcess(t, env, "", "attrd_updater --query --pattern=^(rack|x)$").out
	return state + inProcess(t, env, "", "cibsecret --no-cib get idle fake").out
}

func (b *bench) resetCluster(t *testing.T) {
	env := map[string]string{"SYSTOLE_SOCKET": b.socket}
	if !strings.HasPrefix(b.clusterState(t), b.configuration) {
		must(t, env, b.configuration, "cibadmin --replace --scope=configuration --xml-pipe")
	}
	must(t, env, "", "cibsecret --no-cib set idle fake hidden")
	must(t, env, "", "attrd_updater --name=rack --set=x --delete --delay=0")
	must(t, env, "", "attrd_updater --name=x --delete --delay=0")
	must(t, env, "", "attrd_updater --name=rack --update-both=now --delay=0")
}

// inProcess runs one of today's programs without the cost of a process.
func inProcess(t *testing.T, env map[string]string, input, line string) outcome {
	args := words(line)
	program := tools.Programs[args[0]]
	if args[0] == "crm" {
		program = cmdtree.Run
	}
	var out, errs bytes.Buffer
	stdio := &cli.IO{In: strings.NewReader(input), Out: &out, Err: &errs, Agents: ra.Open, Env: func(name string) string { return env[name] }}
	status := program(t.Context(), stdio, args[1:])
	return outcome{status: exit.Code(status), out: out.String(), errs: errs.String()}
}

func must(t *testing.T, env map[string]string, input, line string) string {
	t.Helper()
	o := inProcess(t, env, input, line)
	if o.status != exit.OK {
		t.Fatalf("%s: status %d: %s", line, o.status, o.errs)
	}
	return o.out
}

func write(t *testing.T, name, text string) {
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
