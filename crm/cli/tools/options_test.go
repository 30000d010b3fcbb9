package tools

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"systole/crm/cli"
	"systole/crm/config/cib"
	"systole/resources"
)

// This file tries every option of every tool with every command of the tool. The options come from --help-all, so a new one is tried too.

// usage is how a tool is called. Options are written as one word: --name or --name=value.
type usage struct {
	// lines are calls; the first word of each is its command, and ~ is a blank. One that begins with "live" goes to a daemon, the others to a file.
	lines []string
	// values are what options are given where no line has them.
	values string
	// modest options make a difference to some commands, and cannot make the others do more.
	modest string
	// idle are options that are accepted and make no difference, or pairs "COMMAND OPTION", with the reason.
	idle map[string]string
}

// idleEverywhere are options that all tools accept.
var idleEverywhere = map[string]string{"text-fancy": "text is always arranged", "verbose": "most tools have no more to say"}

// notTried are tools that read their arguments in another way, and have tests of their own for it.
var notTried = []string{
	"cibsecret", "corosync-cfgtool", "corosync-cmapctl", "corosync-quorumtool", "crm_master", "drbd-fence-peer", "drbd-unfence-peer",
	"pacemaker-based", "pacemaker-controld", "pacemaker-fenced", "pacemaker-schedulerd", "pacemakerd",
}

// trial runs calls of one tool, each from the same beginning, in a directory of its own.
type trial struct {
	*story
	daemon *standIn
	tool   string
	files  map[string]string
	known  map[string]result
}

// result is everything that can be seen of a call.
type result struct {
	code     int
	out, all string
}

func newTrial(t *testing.T, tool string) *trial {
	s := newSite(t, everything)
	s.replace("<lrm ", `<transient_attributes id="1"><instance_attributes id="status-1"><nvpair id="t1" name="rack" value="now"/><nvpair id="t2" name="master-db" value="5"/>`+
		`<nvpair id="t3" name="fail-count-web#monitor_10000" value="2"/><nvpair id="t4" name="fail-count-web#stop_0" value="1"/></instance_attributes></transient_attributes><lrm `)
	s.replace("</status>", `<tickets><ticket_state id="T" granted="true" owner="north"/><ticket_state id="U" granted="false" standby="true"/></tickets></status>`)
	doc := s.cib()
	other := strings.Replace(strings.Replace(doc, `value="false"`, `value="off"`, 1), ` epoch="0"`, ` epoch="7"`, 1)
	parsed := func(doc string) *cib.Element {
		e, err := cib.Parse([]byte(doc))
		if err != nil {
			t.Fatal(err)
		}
		return e
	}
	t.Chdir(t.TempDir())
	return &trial{story: s, daemon: s.serve(), tool: tool, known: map[string]result{}, files: map[string]string{
		"cib.xml": doc, "other.xml": other, "patch.xml": cib.Diff(parsed(doc), parsed(other)).XML().String(), "empty.xml": cib.Empty().String(),
		"shadow.s": strings.Replace(other, `owner="north"`, "", 1), "node.xml": `<node id="2" uname="b" description="file"/>`,
	}}
}

// moments are times of day in the output.
var moments = regexp.MustCompile(`\d\d:\d\d:\d\d 20[2-9]\d|20[2-9]\d-\d\d-\d\d \d\d:\d\d:\d\d|"\d{10}"`)

func (r *trial) run(words []string) result {
	key := strings.Join(words, " ")
	if res, ok := r.known[key]; ok {
		return res
	}
	env := map[string]string{"CIB_file": "cib.xml", "CIB_shadow_dir": ".", "CRM_meta_on_node": "a", "OCF_RESKEY_ip": "192.0.2.1", "EDITOR": "true"}
	if r.tool == "crm_shadow" {
		env["CIB_shadow"] = "s"
	}
	if words[0] == "live" {
		words, env["CIB_file"], env["SYSTOLE_SOCKET"] = words[1:], "", r.env["SYSTOLE_SOCKET"]
	}
	args := slices.Clone(words)
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], "~", " ")
	}
	r.restore()
	var out, errs bytes.Buffer
	stdio := &cli.IO{In: strings.NewReader(r.files["node.xml"]), Out: &out, Err: &errs, Env: func(name string) string { return env[name] }, Agents: func(bool) cli.Agents { return echo{} }}
	res := result{code: Programs[r.tool](r.t.Context(), stdio, args), out: out.String()}
	res.all = fmt.Sprint(res.code, &errs, &out, r.written())
	if r.daemon.asked != nil {
		res.all += fmt.Sprint(r.daemon.asked, r.daemon.now)
	}
	if res.code != 64 {
		res.all = moments.ReplaceAllString(res.all, "")
	}
	r.known[key] = res
	return res
}

// written are the files that are not as they were in the beginning.
func (r *trial) written() map[string]string {
	now := map[string]string{}
	for name := range r.files {
		now[name] = "gone"
	}
	entries, _ := os.ReadDir(".")
	for _, e := range entries {
		doc, _ := os.ReadFile(e.Name())
		if now[e.Name()] = string(doc); r.files[e.Name()] == string(doc) && len(doc) > 0 {
			delete(now, e.Name())
		}
	}
	return now
}

func (r *trial) restore() {
	for name := range r.written() {
		os.Remove(name)
		if doc, had := r.files[name]; had && os.WriteFile(name, []byte(doc), 0o600) != nil {
			r.t.Fatalf("%s cannot be written", name)
		}
	}
	if r.daemon.asked != nil {
		r.daemon.reset(r.t, r.files["cib.xml"])
	}
}

var helpLine = regexp.MustCompile(`(?m)^ +(?:-., )?--([\w-]+)( \S+)?  +(.*)$`)

// options are those of the help, each as a word that can be given.
func (r *trial) options(u usage) map[string]string {
	words := map[string]string{}
	for _, m := range helpLine.FindAllStringSubmatch(r.run([]string{"--help-all"}).out, -1) {
		if words[m[1]] = "--" + m[1]; m[2] != "" && !strings.Contains(m[2], "[=") && m[2] != " count" {
			words[m[1]] += "=x"
		}
		if strings.HasPrefix(m[3], "alias for") || slices.Contains([]string{"help", "help-all", "version"}, m[1]) {
			delete(words, m[1])
		}
	}
	for _, word := range strings.Fields(u.values) {
		words[optionOf(word)] = word
	}
	return words
}

func optionOf(word string) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(word, "--"), "=")
	return name
}

// commandOf is the command of a line.
func commandOf(line string) string {
	return optionOf(strings.Fields(strings.TrimPrefix(line, "live "))[0])
}

// eachTool runs a test for each tool that is tried.
func eachTool(t *testing.T, test func(t *testing.T, r *trial, u usage)) {
	for _, tool := range slices.Sorted(maps.Keys(Programs)) {
		u, described := usages[tool]
		switch {
		case described:
			t.Run(tool, func(t *testing.T) { test(t, newTrial(t, tool), u) })
		case !slices.Contains(notTried, tool):
			t.Errorf("%s is not among the usages", tool)
		}
	}
}

// ignoring is in the warning of what a command does not read.
const ignoring = "warning: ignoring "

// With each command, an option is refused or warned of, or there is a call that ends otherwise with it than without. And some command reads it.
func TestOptionsAreNeverDroppedSilently(t *testing.T) {
	if testing.Short() {
		t.Skip("a slow test: make suites runs it")
	}
	eachTool(t, func(t *testing.T, r *trial, u usage) {
		options := r.options(u)
		if len(options) < 4 {
			t.Fatalf("the help has only the options %v", options)
		}
		for _, name := range slices.Sorted(maps.Keys(options)) {
			if idleEverywhere[name] != "" || u.idle[name] != "" {
				continue
			}
			matters := map[string]bool{} // by the commands that accept it
			for _, line := range u.lines {
				with, command := strings.Fields(line), commandOf(line)
				without := slices.DeleteFunc(slices.Clone(with), func(w string) bool { return strings.HasPrefix(w, "--") && optionOf(w) == name })
				if len(without) == len(with) {
					with = append(with, options[name])
				}
				if res := r.run(with); res.code != 64 && !strings.Contains(res.all, ignoring) {
					matters[command] = matters[command] || name == command || res.all != r.run(append(without, "--")).all
				}
			}
			read := slices.Contains(slices.Collect(maps.Values(matters)), true)
			if !read {
				t.Errorf("--%s makes no difference to any call", name)
			}
			for _, command := range slices.Sorted(maps.Keys(matters)) {
				if read && !matters[command] && u.idle[command+" "+name] == "" && !slices.Contains(strings.Fields(u.modest), name) {
					t.Errorf("--%s accepts --%s and does not read it", command, name)
				}
			}
		}
	})
}

// A word that belongs to no option is never dropped silently.
func TestStrayWords(t *testing.T) {
	eachTool(t, func(t *testing.T, r *trial, u usage) {
		for _, line := range u.lines {
			plain, stray := r.run(strings.Fields(line)), r.run(append(strings.Fields(line), "--", "b"))
			switch {
			case plain.code == 64 || plain.code == 78:
				t.Errorf("%s: %.400s", line, plain.all)
			case stray.code == 64 && len(r.written()) == 0 && r.daemon.asked == nil:
			case strings.Contains(stray.all, ignoring+`unexpected argument "b"`) && r.written()["cib.xml"] == "":
			case stray.code == 64 || stray.out == plain.out:
				t.Errorf("%s b: status %d, %q", line, stray.code, stray.out)
			}
		}
	})
}

// With --output-as=xml, standard output is one document and nothing else.
func TestOnlyXML(t *testing.T) {
	eachTool(t, func(t *testing.T, r *trial, u usage) {
		for _, line := range u.lines {
			text, res := r.run(strings.Fields(line)), r.run(append(strings.Fields(line), "--output-as=xml"))
			if res.code == 64 && res.out == "" || strings.Contains(line, "--output-") {
				continue
			}
			changes := len(r.written()) > 0 || r.daemon.asked != nil
			root, err := cib.Parse([]byte(res.out))
			switch {
			case err != nil || !strings.HasPrefix(res.out, "<pacemaker-result"):
				t.Errorf("%s: %v\n%s", line, err, res.out)
			case res.code != text.code:
				t.Errorf("%s: status %d, and %d with text", line, res.code, text.code)
			case text.out != "" && !changes && len(root.Children()) < 2:
				t.Errorf("%s: the answer is missing:\n%s", line, res.out)
			}
		}
	})
}

// echo are agents that repeat what they are asked. Each wants an ip; Toy is offered by two providers.
type echo struct{}

func (echo) Classes(context.Context) ([]string, error) { return []string{"ocf"}, nil }

func (echo) Providers(_ context.Context, typ string) []string {
	if typ == "Own" {
		return []string{"systole"}
	}
	return []string{"heartbeat", "systole"}
}

func (echo) List(context.Context, string, string) ([]string, error) {
	return []string{"Own", "Toy"}, nil
}

func (echo) ParseID(_ context.Context, text string) (resources.AgentID, error) {
	return resources.AgentID{Type: text}, nil
}

func (echo) Document(_ context.Context, id resources.AgentID) ([]byte, error) {
	return []byte(`<resource-agent name="` + id.Type + `"/>`), nil
}

func (echo) Metadata(_ context.Context, id resources.AgentID) (*resources.Metadata, error) {
	return &resources.Metadata{Name: id.Type, Parameters: []resources.Parameter{{Name: "ip", Required: true}}}, nil
}

func (echo) Execute(_ context.Context, op resources.Op) (resources.Result, error) {
	return resources.Result{Output: fmt.Sprint(op)}, nil
}
