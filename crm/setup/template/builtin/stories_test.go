package builtin

import (
	"fmt"
	"maps"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/aymanbagabas/go-udiff"
	"github.com/cockroachdb/datadriven"

	"systole/crm/api/exit"
	"systole/crm/config/clitext"
)

// TestStories plays the files in testdata/stories. They hold the configuration, the files and the steps of all variants.
// Each story begins with a new pair of machines, a and b, and has these lines:
//
//	NODE: TEMPLATE [--apply | --update | --remove [--keep-storage]] NAME=VALUE…   runs a command
//	NODE: TEMPLATE --apply --jobs=N …   is interrupted after N jobs; without any flag, a command only plans
//	NODE released TEMPLATE NAME=VALUE…   has a site with these saved answers
//	NODE joins, NODE is replaced [by NODE], NODE takes over, or one of the verbs in [world.change]
//	voters NUMBER
//	restore NODE…   loses all machines, and restores the configuration on new ones
//	configure CRM-TEXT
//	edit OLD NEW   replaces a text in the configuration
//
// Within a file, a text is printed in full only the first time, and after that by its differences.
func TestStories(t *testing.T) {
	datadriven.Walk(t, "testdata/stories", func(t *testing.T, file string) {
		out := newTranscript()
		datadriven.RunTest(t, file, func(t *testing.T, d *datadriven.TestData) string {
			out.Reset()
			s := story{world: newWorld(t), out: out}
			for line := range strings.Lines(d.Input) {
				s.play(strings.TrimSpace(line))
			}
			return out.String()
		})
		lint(t, slices.Sorted(maps.Keys(out.scripts)))
	})
}

// story is a world in which commands are typed.
type story struct {
	*world
	out   *transcript
	flags flags // of the command that runs
	last  place // of the site that a command has meant last
}

// wordsOf splits a line at the spaces outside quotes.
func wordsOf(line string) []string {
	words := regexp.MustCompile(`(?:[^\s"]|"[^"]*")+`).FindAllString(line, -1)
	for i, word := range words {
		words[i] = strings.ReplaceAll(word, `"`, "")
	}
	return words
}

func (s *story) play(line string) {
	words := wordsOf(line)
	node, typed := strings.CutSuffix(words[0], ":")
	switch {
	case typed:
		s.out.say("$ %s", line)
		if err := s.command(node, words[1], words[2:]); err != nil {
			s.out.say("exit status %d: %s", exit.Of(err), err)
		}
	case node == "voters":
		s.voters, _ = strconv.Atoi(words[1])
	case node == "restore":
		s.restore(words[1:])
	case node == "configure":
		s.configure(strings.TrimPrefix(line, "configure "))
	case node == "edit":
		if err := s.draft.Load(strings.ReplaceAll(s.shown(), words[1], words[2]), clitext.LoadReplace); err != nil {
			s.t.Fatal(err)
		}
	case words[1] == "joins":
		s.join(node)
	case words[1] == "is":
		s.replace(node, words[3:])
	case words[1] == "takes":
		s.activate(s.last, node)
	case words[1] == "released":
		s.released(node, words[2], strings.Join(words[3:], "\n")+"\n")
	default:
		s.change(s.machine(node), words[1], words[2:])
	}
}

// transcript is what the stories of one file print.
type transcript struct {
	strings.Builder
	first   map[string]string // by label
	seen    map[string]bool
	scripts map[string]bool // all shell scripts
}

func newTranscript() *transcript {
	return &transcript{first: map[string]string{}, seen: map[string]bool{}, scripts: map[string]bool{}}
}

func (o *transcript) say(format string, args ...any) {
	for line := range strings.Lines(fmt.Sprintf(format, args...)) {
		if line = strings.TrimRight(line, " \n"); line != "" {
			fmt.Fprintln(o, line)
		}
	}
}

func (o *transcript) quote(text string) {
	for line := range strings.Lines(text) {
		o.say("    | %s", line)
	}
}

// text prints a text. One that has been printed before is named by its checksum alone.
func (o *transcript) text(label, text string) {
	first, known := o.first[label]
	short := strings.Count(strings.TrimSpace(text), "\n") == 0
	switch {
	case text == "":
	case short:
		o.quote(text)
	case o.seen[text]:
		o.say("    #%s again", checksum(text))
	case known:
		o.say("    #%s, which differs from #%s:", checksum(text), checksum(first))
		o.quote(differences(first, text))
	default:
		o.first[label] = text
		o.say("    #%s:", checksum(text))
		o.quote(text)
	}
	o.seen[text] = true
}

func differences(from, to string) string {
	text, _ := udiff.ToUnified("", "", from, udiff.Lines(from, to), 0)
	return regexp.MustCompile(`(?m)^(--- |\+\+\+ |@@.*|\\ No newline.*)\n`).ReplaceAllString(text, "")
}

func (o *transcript) steps(heading string, steps []Step) {
	if len(steps) > 0 {
		o.say("%s:", heading)
	}
	for _, s := range steps {
		o.say("  - %s", s.What)
		words := strings.Fields(s.What)
		o.text(s.File.Path, s.File.Text)
		o.text(words[0]+" "+fmt.Sprint(strings.Count(s.Script, "\n")/15), s.Script)
		o.text("archive", s.Archive)
		if s.Action != nil {
			lines := strings.NewReplacer("} ", "}\n", " Storage:", "\nStorage:")
			o.text(fmt.Sprintf("%T", s.Action), lines.Replace(fmt.Sprintf("%T%+[1]v\n", s.Action)))
		}
		o.scripts[s.Script] = true
	}
}

// lint has the shell parse the scripts, and ShellCheck too if it is installed.
func lint(t *testing.T, scripts []string) {
	var all strings.Builder
	for i, script := range scripts {
		if output, err := exec.Command("sh", "-n", "-c", script).CombinedOutput(); err != nil {
			t.Errorf("%s in:\n%s", output, script)
		}
		fmt.Fprintf(&all, "step%d() (\n:\n%s\n)\n", i, script)
	}
	if _, err := exec.LookPath("shellcheck"); err != nil {
		return
	}
	check := exec.Command("shellcheck", "--shell=sh", "--severity=error", "-")
	check.Stdin = strings.NewReader(all.String())
	if output, err := check.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, output)
	}
}
