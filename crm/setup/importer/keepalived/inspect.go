package keepalived

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"systole/agents/support/process"
	"systole/crm/setup/importer"
	"systole/resources/plaintext"
)

// This file inspects commands, and the copies of their scripts, to warn of those that work only under keepalived.

// warnIfNotRunnable warns of a tracked script that is missing or not executable.
func (t *translator) warnIfNotRunnable(s *statement, command string) {
	const ignored = "keepalived ignores a tracked script that is missing or not executable, but Systole counts such a script as failed"
	name, f, found := t.source(s, command)
	t.report.Opened(s.at, f)
	switch {
	case name == "":
	case !found:
		t.report.Changed(s.at, "the script %s was not found in the same directory as the imported file, so it was not inspected. Check that it works on every director when keepalived is not running. Note that %s", name, ignored)
	case f.NotExecutable && strings.HasPrefix(strings.TrimLeft(command, " '"), name):
		t.report.Changed(s.at, "%s is not executable. Make it executable on every director, or stop tracking it. Note that %s", f.Name, ignored)
	}
}

// warnIfNeedsKeepalived warns of a command that refers to keepalived, or whose script does.
func (t *translator) warnIfNeedsKeepalived(s *statement, command string) {
	if _, f, _ := t.source(s, command); mentionsKeepalived(command) || mentionsKeepalived(f.Text) {
		t.report.Changed(s.at, "this command seems to depend on keepalived, which will no longer run. Remove the part that refers to keepalived, because a check that needs keepalived will fail on every node. "+
			"Also, stopping keepalived will no longer trigger a failover. To trigger a failover, have a tracked script exit with status 1")
	}
}

var (
	// harmless matches uses of the word "keepalived" that do not mean the program: comments, log tags, and its directories.
	harmless = regexp.MustCompile(`(?m)(^|\s)#.*|\blogger\b[^;&|\n]*?(-t|--tag)[ =]*["']?keepalived|/(etc|log)/keepalived[\w./-]*`)
	// pathOrName matches one word of a script.
	pathOrName = regexp.MustCompile(`[\w./-]+`)
	// ofKeepalived matches the names of keepalived's process, systemd unit and state files. It also matches PPID, because a
	// script's parent process was keepalived.
	ofKeepalived = regexp.MustCompile(`^(PPID|keepalived(\.service|[\w-]*\.(pid|data|stats|json))?|(vrrp|checkers)\.pid|org\.keepalived\..*)$`)
	// brackets undoes the trick that keeps grep from finding itself: [k]eepalived.
	brackets = strings.NewReplacer("[", "", "]", "")
)

func mentionsKeepalived(text string) bool {
	words := pathOrName.FindAllString(brackets.Replace(harmless.ReplaceAllString(text, " ")), -1)
	return slices.ContainsFunc(words, func(w string) bool { return ofKeepalived.MatchString(path.Base(w)) })
}

// interpreter matches the programs whose argument is the real script.
var interpreter = regexp.MustCompile(`(^|/)(env|sudo|(ba|da|k|z)?sh|perl|python[0-9.]*)$`)

// installed matches the distribution's programs, which need no inspection.
var installed = regexp.MustCompile(`^(/usr)?/s?bin/[^.]*$`)

// source returns the path of the script that a command runs, "" if there is none, and the script's copy.
func (t *translator) source(s *statement, command string) (name string, f importer.File, found bool) {
	words, _ := process.Words(plaintext.Typed(command))
	i := slices.IndexFunc(words, func(w string) bool { return !interpreter.MatchString(w) && !strings.HasPrefix(w, "-") })
	if i < 0 || !strings.HasPrefix(words[i], "/") || installed.MatchString(words[i]) || strings.ContainsAny(words[i], " *?[{") {
		return "", f, false
	}
	if t.open != nil {
		if files, err := t.open(s.at.File, words[i]); err == nil && len(files) == 1 {
			return words[i], files[0], true
		}
	}
	return words[i], f, false
}
