package keepalived

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"systole/agents/support/process"
	"systole/crm/setup/importer"
	"systole/resources/plaintext"
)

// This file reads the commands in keepalived.conf: tracked scripts and processes, and notify scripts.

// script is a program whose result is tracked: a vrrp_script, or a vrrp_track_process.
type script struct {
	at                            importer.Place
	program                       *statement // the "script" or "process" line
	command                       string     // the command line that the cluster will run
	interval, timeout, rise, fall setting
	weight                        int
	reverse                       bool
	weightAt                      importer.Place
}

// call is a notify script. event is its keyword, such as notify_master.
type call struct {
	at      importer.Place
	event   string
	command string
}

func (t *translator) script(s *statement) {
	t.markRead(s)
	p := &script{at: s.at}
	var user []string
	t.each(s.block, p.weighted(keywords{
		"script":    understood(func(_ *translator, s *statement) { p.program, p.command = s, s.rest() }),
		"interval":  store(&p.interval),
		"timeout":   store(&p.timeout),
		"rise":      store(&p.rise),
		"fall":      store(&p.fall),
		"user":      understood(func(_ *translator, s *statement) { user = s.args() }),
		"init_fail": noteNeedless("Systole always waits for the results of a node's tracked scripts before making the node active"),
	}))
	if p.program == nil {
		t.unsupported(s, "no script is specified")
		return
	}
	if words, ok := t.program(p.program, p.command, user); ok {
		t.warnIfNotRunnable(p.program, p.command)
		p.command = t.commandLine(p.program, words)
		t.site.scripts[s.arg(0)] = p
	}
}

// process converts a vrrp_track_process into a script that runs pgrep.
func (t *translator) process(s *statement) {
	t.markRead(s)
	const byName = "Systole checks only that at least one process with this name is running: use a vrrp_script to count processes or match their parameters"
	p := &script{at: s.at} // keepalived.conf(5) says that the default weight is 1, but keepalived 2.2.7 takes 0
	// The check runs every second, so a delay of N seconds becomes a rise or fall count of N+1 checks.
	delay := func(counts ...*setting) handler {
		return understood(func(_ *translator, s *statement) {
			for _, count := range counts {
				*count = setting{s.at, strconv.Itoa(1 + int(math.Ceil(seconds(s.arg(0), 0).Seconds())))}
			}
		})
	}
	k := p.weighted(keywords{
		"process": understood(func(t *translator, s *statement) {
			p.program, p.command = s, "/usr/bin/pgrep -x "+quoted(regexp.QuoteMeta(shortName(s.arg(0))))
			t.warnIfNeedsKeepalived(s, p.command)
			if len(s.args()) > 1 {
				t.report.Unsupported(s.at, byName)
			}
		}),
		"delay": delay(&p.rise, &p.fall), "fork_delay": delay(&p.rise), "terminate_delay": delay(&p.fall),
	})
	k.alias(noteUnsupported(byName), "quorum_max", "param_match", "full_command")
	k["quorum"] = func(t *translator, s *statement) {
		if s.arg(0) == "1" {
			t.needless(s, noEffect)
		} else {
			t.unsupported(s, byName)
		}
	}
	t.each(s.block, k)
	if p.program == nil {
		t.unsupported(s, "no process is specified")
		return
	}
	t.site.scripts[s.arg(0)] = p
}

// weighted adds the keyword "weight" to k.
func (p *script) weighted(k keywords) keywords {
	k["weight"] = understood(func(t *translator, s *statement) {
		p.weightAt = s.at
		p.weight, p.reverse = t.weight(s, s.args())
	})
	return k
}

// shortName returns the kernel's name for a process: the last element of its path, cut to 15 bytes.
func shortName(path string) string {
	name := path[strings.LastIndexByte(path, '/')+1:]
	return name[:min(15, len(name))]
}

// weight reads W [reverse|noreverse].
func (t *translator) weight(s *statement, words []string) (n int, reverse bool) {
	for _, w := range words {
		switch v, err := strconv.Atoi(w); {
		case err == nil:
			n = v
		case w == "reverse":
			reverse = true
		case w != "noreverse" && w != "no_reverse":
			t.report.Unsupported(s.at, "%q is not valid after a weight", w)
		}
	}
	return n, reverse
}

// notifyCommand reads `notify_master "COMMAND ARG…" [USER [GROUP]]`, and the like.
func (t *translator) notifyCommand(s *statement) (words []string, ok bool) {
	if strings.TrimSpace(s.arg(0)) == "" {
		t.needless(s, "no command is specified")
		return nil, false
	}
	return t.program(s, s.arg(0), s.args()[1:])
}

// call adds a notify script to an instance.
func (t *translator) call(s *statement, i *instance) {
	if words, ok := t.notifyCommand(s); ok {
		i.calls = append(i.calls, call{s.at, s.keyword(), t.commandLine(s, words)})
	}
}

// operator matches a word that only a shell understands.
var operator = regexp.MustCompile("^([0-9]*[<>]|[|&;]|[$][(]|`)")

// program splits a command as keepalived does. If necessary, it wraps the command in bash for shell syntax, in env for
// a search of PATH, and in chroot to change the user.
func (t *translator) program(s *statement, command string, user []string) (words []string, ok bool) {
	words, err := process.Words(plaintext.Typed(command))
	if err != nil || len(words) == 0 {
		t.unsupported(s, "%q is not a command", command)
		return nil, false
	}
	t.warnIfNeedsKeepalived(s, command)
	switch {
	case slices.ContainsFunc(words, operator.MatchString):
		t.report.Changed(s.at, "the command is run by bash, because it uses shell syntax")
		words = []string{"/bin/bash", "-c", command}
	case !strings.HasPrefix(words[0], "/"):
		words = append([]string{"/usr/bin/env"}, words...)
	}
	if len(user) == 0 {
		user = strings.Fields(t.user.text)
		t.report.Taken(t.user.at)
	}
	if len(user) == 0 {
		t.report.Changed(s.at, "the command is run as root; if the directors have the account %s, add script_user %[1]s to global_defs, and import again", ScriptAccount)
	}
	if len(user) == 0 || user[0] == "root" {
		return words, true
	}
	t.report.Changed(s.at, "the command is run as user %s, which must exist on every director", user[0])
	// With the directory /, chroot changes only the user and its groups. runuser would log a PAM session for each run.
	account := strings.Join(user[:min(2, len(user))], ":")
	return append([]string{"/usr/sbin/chroot", "--userspec=" + account, "/"}, words...), true
}

// commandLine is the reverse of [process.Words], which cannot express a word with both kinds of quotation marks.
func (t *translator) commandLine(s *statement, words []string) string {
	written := make([]string, len(words))
	for i, w := range words {
		if strings.Contains(w, "'") && strings.Contains(w, `"`) {
			t.report.Unsupported(s.at, "an argument cannot contain both single and double quotes, so the double quotes are removed: use a wrapper script")
		}
		written[i] = quoted(w)
	}
	return strings.Join(written, " ")
}

// quoted quotes one word of a command line, if necessary.
func quoted(w string) string {
	switch {
	case strings.Contains(w, "'"):
		return `"` + strings.ReplaceAll(w, `"`, "") + `"`
	case w == "" || strings.ContainsAny(w, " \t\"$;|&`"):
		return "'" + w + "'"
	}
	return w
}

// hook returns a handler that adds a notify script to the director's options. The director splits the command at blanks.
func hook(options *importer.Statement, name string) handler {
	return understood(func(t *translator, s *statement) {
		words, ok := t.notifyCommand(s)
		if i := slices.IndexFunc(words, func(w string) bool { return w == "" || strings.ContainsAny(w, " \t") }); i >= 0 {
			t.unsupported(s, "the director cannot pass an argument that contains a space (%q): use a wrapper script", words[i])
		} else if ok {
			*options = options.With(importer.Word{At: s.at, Text: importer.Option(name, strings.Join(words, " "))})
		}
	})
}
