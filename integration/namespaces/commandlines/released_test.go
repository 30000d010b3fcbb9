// Package commandlines checks that a command line that worked in an earlier release still works. It runs each command of each tool with
// each option, on the released programs and on today's, and compares the exit status and the resulting CIB. "make released" runs it.
package commandlines

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"systole/crm/exit"
	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

// releasedEnv switches the comparison on.
const releasedEnv = "SYSTOLE_RELEASED"

func TestMain(m *testing.M) {
	if netlab.Inside() {
		nscluster.Main(m)
	}
	if os.Getenv(releasedEnv) != "1" {
		os.Exit(m.Run())
	}
	for _, commit := range nscluster.Tested() {
		if _, err := nscluster.Released(commit); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	}
	nscluster.Required = true
	nscluster.Main(m)
}

// release is a set of built programs.
type release struct{ name, bin string }

func today() release { return release{"today", nscluster.Bin()} }

// earlier returns the releases that today's programs are compared with.
func earlier(t *testing.T) []release {
	if os.Getenv(releasedEnv) != "1" {
		t.Skipf("it builds earlier releases: make released runs it, with %s=1", releasedEnv)
	}
	var all []release
	for _, commit := range nscluster.Tested() {
		bin, err := nscluster.Released(commit)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, release{commit, bin})
	}
	return all
}

func TestCommandLines(t *testing.T) {
	releases := earlier(t)
	b := newBench(t)
	for _, tool := range strings.Fields(b.run(t, today(), "crm", "tool").out) {
		if len(usages[tool].lines) == 0 && notCompared[tool] == "" {
			t.Errorf("%s is not among the usages", tool)
		}
	}
	for _, tool := range slices.Sorted(maps.Keys(usages)) {
		t.Run(tool, func(t *testing.T) {
			for _, complaint := range judge(b.differences(t, releases, tool), intendedFor(tool)) {
				t.Error(complaint)
			}
		})
	}
}

// difference is a command line that ends otherwise than in a release.
type difference struct {
	release string
	what    string // "LINE + ADDITION: EFFECT"
	detail  string
}

// differences runs the lines of a tool, first as they are and then with each addition.
func (b *bench) differences(t *testing.T, releases []release, tool string) []difference {
	var found []difference
	compared := 0
	for i, line := range usages[tool].lines {
		plainNow := b.run(t, today(), tool, line)
		if plainNow.status == exit.Usage {
			t.Errorf("%s: %s", line, plainNow.errs)
		}
		for _, r := range releases {
			plainThen := b.run(t, r, tool, line)
			if plainThen.status == exit.Usage {
				continue // the command came later
			}
			for _, v := range b.variants(t, releases, tool, i) {
				then := b.run(t, r, tool, v.line)
				if then.status != exit.OK && then.status != plainThen.status {
					continue // it did not work then either
				}
				compared++
				now := b.run(t, today(), tool, v.line)
				effect, detail := compare(then, now, plainThen.out == plainNow.out)
				sameAsPlain := v.line != line && then.endsLike(plainThen) && now.endsLike(plainNow) && effect != otherAnswer
				if effect != "" && !sameAsPlain {
					found = append(found, difference{r.name, fmt.Sprintf("%s + %s: %s", line, v.addition, effect), detail})
				}
			}
		}
	}
	if compared == 0 {
		t.Error("no command line worked in any release")
	}
	t.Logf("%d comparisons, %d differences", compared, len(found))
	return found
}

const otherAnswer = "other answer"

// compare names what is different now; "" if nothing is. Texts get reworded, so the answer counts only where something is said to be
// ignored, and the command without it has the same wording as before.
func compare(then, now outcome, sameWording bool) (effect, detail string) {
	switch {
	case now.status == exit.Usage && now.written == "":
		return "refused", now.errs
	case now.status != then.status:
		return fmt.Sprintf("status %d, was %d", now.status, then.status), now.errs
	case now.written != then.written:
		return "other CIB", fmt.Sprintf("was %q, is %q", linesOnlyIn(then.written, now.written), linesOnlyIn(now.written, then.written))
	case sameWording && strings.Contains(now.errs, "ignoring") && now.out != then.out:
		return otherAnswer, fmt.Sprintf("was %.80q, is %.80q", then.out, now.out)
	}
	return "", ""
}

func linesOnlyIn(text, other string) []string {
	var only []string
	for line := range strings.Lines(text) {
		if !strings.Contains(other, line) {
			only = append(only, strings.TrimSpace(line))
		}
	}
	return only
}

// judge complains of differences that are not intended, and of intentions without a difference.
func judge(found []difference, intentions []intention) (complaints []string) {
	explained := map[difference]bool{}
	for _, in := range intentions {
		pattern := regexp.MustCompile("^(live )?(" + in.pattern + ")$")
		used := false
		for _, d := range found {
			if pattern.MatchString(d.what) && in.covers(d.release) {
				explained[d] = true
				used = true
			}
		}
		if !used {
			complaints = append(complaints, fmt.Sprintf("no difference matches %q any more (%s): remove the entry", in.pattern, in.reason))
		}
	}
	for _, d := range found {
		if !explained[d] {
			complaints = append(complaints, fmt.Sprintf("%s | %s | %.500s", d.release, d.what, strings.TrimSpace(d.detail)))
		}
	}
	return complaints
}

func TestJudge(t *testing.T) {
	erase := []intention{{before1, `--erase \+ --scope: refused`, "it erased everything"}}
	for name, c := range map[string]struct {
		found      []difference
		complaints int
	}{
		"intended":       {[]difference{{release: before1, what: "--erase + --scope: refused"}}, 0},
		"stale entry":    {nil, 1},
		"another effect": {[]difference{{release: before1, what: "--erase + --scope: other CIB"}}, 2},
		"later release":  {[]difference{{release: "f9698dc9", what: "--erase + --scope: refused"}}, 2},
	} {
		if got := judge(c.found, erase); len(got) != c.complaints {
			t.Errorf("%s: %q", name, got)
		}
	}
}
