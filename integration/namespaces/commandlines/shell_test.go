package commandlines

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// This file walks through the help of each release's crm. It also covers the commands that cannot be run here, such as cluster init.

var (
	commandLine = regexp.MustCompile(`(?m)^  ([\w-]+) +[A-Z]`)
	aliasLine   = regexp.MustCompile(`(?m)^(?:Aliases|Also called): (.*)$`)
)

// Every command, alias, option and abbreviation of a release is still there, and means the same command.
func TestShellWords(t *testing.T) {
	var found []difference
	for _, r := range earlier(t) {
		w := &walk{T: t, release: r}
		w.visit("crm help")
		if w.commands < 100 {
			t.Errorf("%s: only %d commands were found in the help", r.name, w.commands)
		}
		t.Logf("%s: %d commands, %d abbreviations", r.name, w.commands, w.abbreviations)
		found = append(found, w.found...)
	}
	for _, complaint := range judge(found, intendedFor("crm help")) {
		t.Error(complaint)
	}
}

// walk compares the help of one release with today's.
type walk struct {
	*testing.T
	release                 release
	commands, abbreviations int
	found                   []difference
}

func (w *walk) then(help string) string {
	return w.release.execute(w.T, []string{"CIB_file=/dev/null"}, "", help).out
}

func (w *walk) now(help string) outcome {
	return inProcess(w.T, map[string]string{"CIB_file": "/dev/null"}, "", help)
}

func (w *walk) lost(help, word, detail string) {
	w.found = append(w.found, difference{w.release.name, help + " + " + word + ": lost", detail})
}

// visit checks a command and all below it. It returns the command's help in the release.
func (w *walk) visit(help string) string {
	w.commands++
	then := w.then(help)
	now := w.now(help)
	if now.out == "" {
		w.lost(help, "nothing", now.errs)
	}
	kept := optionLine.FindAllStringSubmatch(now.out, -1)
	for _, old := range optionLine.FindAllStringSubmatch(then, -1) {
		same := func(m []string) bool { return m[2] == old[2] && (old[1] == "" || m[1] == old[1]) }
		if !slices.ContainsFunc(kept, same) {
			w.lost(help, old[2], "")
		}
	}
	var list string
	_, body, _ := strings.Cut(then, "\nUsage: ")
	for paragraph := range strings.SplitSeq(body, "\n\n") {
		title, entries, _ := strings.Cut(paragraph, "\n")
		if strings.HasSuffix(title, ":") && title != "Options:" && title != "Example:" {
			list += entries + "\n"
		}
	}
	var names []string
	for _, m := range commandLine.FindAllStringSubmatch(list, -1) {
		names = append(names, m[1])
	}
	for _, name := range names {
		w.spellings(help, name, names)
	}
	return then
}

// spellings checks the aliases and abbreviations of one command in a level.
func (w *walk) spellings(level, name string, siblings []string) {
	then := w.visit(level + " " + name)
	want := w.now(level + " " + name).out
	candidates := abbreviations(name, siblings)
	for _, m := range aliasLine.FindAllStringSubmatch(then, -1) {
		candidates = append(candidates, strings.Split(m[1], ", ")...)
	}
	for _, word := range candidates {
		w.abbreviations++
		now := w.now(level + " " + word)
		if now.out != want && w.then(level+" "+word) == then {
			w.lost(level, word, "it meant "+name+"; "+now.errs)
		}
	}
}

// abbreviations returns each beginning of a name, and its first letter with one or two later ones, unless a sibling begins like that.
func abbreviations(name string, siblings []string) []string {
	all := map[string]bool{}
	for i := 1; i < len(name); i++ {
		all[name[:i]] = true
		all[name[:1]+name[i:i+1]] = true
		for j := i + 1; j < len(name); j++ {
			all[name[:1]+name[i:i+1]+name[j:j+1]] = true
		}
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(word string) bool {
		return slices.ContainsFunc(siblings, func(other string) bool { return other != name && strings.HasPrefix(other, word) })
	})
}
