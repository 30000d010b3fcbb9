package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// call is one of our commands on a page. It may have several lines.
type call struct {
	line int
	text string
}

var (
	ours    = regexp.MustCompile(`^((?:[A-Za-z_]+=\S+ +)*)(crm|crm_\w+|crmadmin|cibadmin|cibsecret|stonith_admin|systoled|make)( |$)`)
	heredoc = regexp.MustCompile(`<<'?(\w+)'?`)
	comment = regexp.MustCompile(`(^|\s)#\s.*`)
	span    = regexp.MustCompile("`([^`]+)`")
)

// calls returns our commands in the code blocks of a page.
func calls(text string) []call {
	var all []call
	lines, fenced := strings.Split(text, "\n"), false
	for i := 0; i < len(lines); i++ {
		if strings.HasPrefix(lines[i], "```") {
			fenced = !fenced
			continue
		}
		indent := "    "
		if fenced {
			indent = ""
		}
		body, code := strings.CutPrefix(lines[i], indent)
		if !code || !slices.ContainsFunc(parts(body), ours.MatchString) {
			continue
		}
		c := call{i + 1, strings.TrimSpace(comment.ReplaceAllString(body, ""))}
		end := heredoc.FindStringSubmatch(c.text)
		for i+1 < len(lines) && (end != nil || strings.HasSuffix(lines[i], `\`)) {
			i++
			next := strings.TrimPrefix(lines[i], indent)
			c.text += "\n" + next
			if end != nil && next == end[1] {
				break
			}
		}
		all = append(all, c)
	}
	return all
}

// parts returns the single commands of a line.
func parts(line string) []string {
	all := regexp.MustCompile(` \| | && |; `).Split(strings.SplitN(comment.ReplaceAllString(line, ""), "\n", 2)[0], -1)
	for i := range all {
		all[i] = strings.TrimSpace(all[i])
	}
	return all
}

// written returns the pages for administrators that are not generated.
func written(t *testing.T) []string {
	return slices.DeleteFunc(pages(t), func(p string) bool {
		if strings.HasPrefix(p, "docs/reference/") {
			return !handWritten(p)
		}
		return p != "README.md" && !strings.HasPrefix(p, "docs/") && !strings.HasPrefix(p, "conf/examples/")
	})
}

// Every one of our commands on a page must exist, with its options.
func TestCommandsExist(t *testing.T) {
	t.Chdir(top)
	checked := map[string]error{}
	for _, page := range written(t) {
		text := read(t, page)
		all := calls(text)
		for i, line := range strings.Split(text, "\n") {
			for _, m := range span.FindAllStringSubmatch(line, -1) {
				if ours.MatchString(m[1]) {
					all = append(all, call{i + 1, m[1]})
				}
			}
		}
		for _, c := range all {
			for _, part := range parts(strings.ReplaceAll(c.text, "\\\n", " ")) {
				if _, known := checked[part]; !known && ours.MatchString(part) {
					checked[part] = exists(part)
				}
				if err := checked[part]; err != nil {
					t.Errorf("%s:%d: %s: %v", page, c.line, part, err)
				}
			}
		}
	}
	if len(checked) < 100 {
		t.Errorf("only %d commands found: %q", len(checked), slices.Sorted(maps.Keys(checked)))
	}
}

// exists asks the program itself whether it has a command and its options.
func exists(text string) error {
	m := ours.FindStringSubmatch(text)
	words := strings.Fields(text[len(m[0]):])
	if end := slices.IndexFunc(words, func(w string) bool { return strings.ContainsAny(w[:1], "<>") }); end >= 0 {
		words = words[:end]
	}
	switch m[2] {
	case "make":
		return target(words)
	case "crm":
		return command(words)
	}
	help, err := output(bin, m[2], "--help")
	if err != nil {
		return err
	}
	return flags(help, words)
}

func target(words []string) error {
	makefile, err := os.ReadFile("Makefile")
	benchmarks, includeErr := os.ReadFile("integration/bench.mk")
	if err := errors.Join(err, includeErr); err != nil || len(words) == 0 {
		return err
	}
	if !strings.Contains(string(makefile)+string(benchmarks), "\n"+words[0]+":") {
		return fmt.Errorf("the Makefile has no %s", words[0])
	}
	return nil
}

// command checks a command of the crm shell. Options of crm may come before it.
func command(words []string) error {
	global, err := output(bin, "crm", "help")
	if err != nil {
		return err
	}
	for len(words) > 0 && strings.HasPrefix(words[0], "-") {
		if err := flags(global, words[:1]); err != nil {
			return err
		}
		if takes := words[0] == "-f" || words[0] == "--file"; takes {
			words = words[1:]
		}
		words = words[min(1, len(words)):]
	}
	if len(words) == 0 || words[0] == "help" {
		return nil
	}
	help, err := output(bin, "crm", append([]string{"help"}, words...)...)
	if err != nil {
		return err
	}
	long := slices.DeleteFunc(words, func(w string) bool { return !strings.HasPrefix(w, "--") }) // a word such as -inf: is a score, not an option
	return flags(help+global, long)
}

// goFlag is a long option in the help of systoled. Package flag lists it with one dash, and accepts two.
var goFlag = regexp.MustCompile(`(?m)^  -([a-z][a-z-]+)`)

// flags checks that the options among the words are in the help text.
func flags(help string, words []string) error {
	help = goFlag.ReplaceAllString(help, "  --$1")
	for _, w := range words {
		name, _, _ := strings.Cut(strings.Trim(w, "[]…"), "=")
		switch {
		case !strings.HasPrefix(name, "-") || name == "-" || name == "--":
			continue
		case strings.HasPrefix(name, "--"):
		default:
			name = name[:2] // -VV, -Sx
		}
		if !regexp.MustCompile(`(^|[\s\[|])` + regexp.QuoteMeta(name) + `($|[\s,=\]|\[])`).MatchString(help) {
			return fmt.Errorf("there is no option %s", name)
		}
	}
	return nil
}

// offline matches commands that need no cluster and change only files. The test runs them.
var offline = regexp.MustCompile(`^(CIB_file=\S+ )?(crm (-F )?(-f|configure|verify|status|explain|analyze|ra|import (keepalived|haresources)|node (standby|online)|resource (stop|start|move|clear)|template (list|show))( |$)|cibadmin|crm_verify|crm_error|crm_simulate )`)

// live matches commands that offline matches too, but that cannot be run: they need the history of a running cluster, a
// value that the reader fills in, files of the daemon, or a running database.
var live = regexp.MustCompile(`configure (history|diff|rollback)|\b[A-Z]{3,}$|/var/lib|clear dbs`)

// waitTimeout is how long one command may take on a busy machine.
const waitTimeout = time.Minute

// assumed has, by page, the command that makes what its reader has before the page's first command.
var assumed = map[string]string{
	"docs/concepts.md":    "crm configure primitive web ocf:systole:Dummy",
	"docs/maintenance.md": "crm configure primitive web ocf:systole:Dummy",
	"docs/migrating.md":   "cibadmin --query > old.xml",
}

// The commands of a page must work in their order, on a cluster with the machines that the page mentions.
func TestCommandsRun(t *testing.T) {
	t.Chdir(top)
	began := reader{t, t.TempDir(), "."}
	began.files(map[string]string{"nodes": "configure\nnode a\nnode b\nnode c\nnode n1\nnode n2\nnode n3\nnode director-a\nnode director-b\n" +
		"node web-1\nnode web-2\nnode store-a\nnode store-b\nnode lb-a\nnode lb-b\ncommit\n"})
	if out, err := began.types("cibadmin --empty > cib.xml && crm -f nodes"); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	nodes := read(t, filepath.Join(began.dir, "cib.xml"))
	ran := 0
	for _, page := range written(t) {
		text := read(t, page)
		if page == configuring { // TestConfiguring runs the indented blocks, which leaves the fenced ones
			text = example.ReplaceAllStringFunc(text, func(block string) string { return strings.Repeat("\n", strings.Count(block, "\n")) })
		}
		r := reader{t, t.TempDir(), "."}
		if strings.HasPrefix(page, "conf/") && page != "conf/examples/README.md" { // an example needs the files in its directory
			r.at = filepath.Dir(page)
		}
		r.files(map[string]string{"cib.xml": nodes, "a/keepalived.conf": keepalived, "b/keepalived.conf": keepalived})
		r.files(map[string]string{"haresources": "a 192.0.2.10/24\n", "ha.cf": "node a b\ndeadtime 10\n"})
		if err := os.CopyFS(filepath.Join(r.dir, "conf"), os.DirFS("conf")); err != nil {
			t.Fatal(err)
		}
		if out, err := r.types(cmp.Or(assumed[page], "true")); err != nil {
			t.Fatalf("%s: %v: %s", page, err, out)
		}
		for _, c := range calls(text) {
			if !offline.MatchString(c.text) || live.MatchString(strings.SplitN(c.text, "\n", 2)[0]) {
				continue
			}
			ran++
			if out, err := r.types(c.text); err != nil {
				t.Errorf("%s:%d: %s\n%v: %s", page, c.line, c.text, err, out)
			}
		}
	}
	if ran < 30 {
		t.Errorf("only %d commands were run", ran)
	}
}

// keepalived is the configuration that a reader of the pages about keepalived has.
const keepalived = `vrrp_instance VI_1 {
    state MASTER
    interface eth0
    virtual_router_id 51
    priority 100
    virtual_ipaddress {
        192.0.2.10/24
    }
}
virtual_server 192.0.2.10 80 {
    lb_algo wrr
    lb_kind DR
    protocol TCP
    real_server 192.0.2.21 80 {
        TCP_CHECK {
        }
    }
}
`

// reader runs the commands of a page. It uses a directory of its own instead of /tmp, /etc/ha.d and the source tree.
type reader struct {
	*testing.T
	dir, at string
}

func (r reader) files(all map[string]string) {
	r.Helper()
	for name, text := range all {
		path := filepath.Join(r.dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			r.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			r.Fatal(err)
		}
	}
}

// types runs text in a shell that cannot reach any cluster.
func (r reader) types(text string) (string, error) {
	ctx, cancel := context.WithTimeout(r.Context(), waitTimeout)
	defer cancel()
	ownFiles := strings.NewReplacer("/tmp/", r.dir+"/", "/etc/ha.d/", r.dir+"/")
	cmd := exec.CommandContext(ctx, "bash", "-c", ownFiles.Replace(text))
	cmd.Dir = filepath.Join(r.dir, r.at)
	cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "CIB_file="+r.dir+"/cib.xml", "HOME="+r.dir, "SYSTOLE_SOCKET="+r.dir+"/none")
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func read(t *testing.T, page string) string {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
