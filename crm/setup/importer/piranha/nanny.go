package piranha

import (
	"encoding/hex"
	"fmt"
	"path"
	"regexp"
	"strings"

	"systole/agents/support/process"
	"systole/crm/setup/importer"
)

// This file translates the checks of nanny, Piranha's monitor of real servers. Text from the file must never become
// part of a shell command.

// These are Piranha's defaults, in seconds.
const (
	defaultTimeout = 10
	defaultReentry = 180
)

// maxRise is the highest rise that a check accepts.
const maxRise = 1000

// plainRequest matches the HTTP request that Piranha's web interface suggests.
var plainRequest = regexp.MustCompile(`^GET (/[!-~]*) HTTP/1\.0\r\n\r\n$`)

// check returns the check statement for a server of the virtual server b. With withPort, it names the port explicitly.
func (t *translator) check(b *block, protocol string, port uint16, withPort bool) importer.Statement {
	timeout, reentry := b.values["timeout"], b.values["reentry"]
	interval := t.number(timeout, defaultTimeout, 1, maxSeconds)
	delay := t.number(reentry, defaultReentry, 0, maxSeconds) // how long a failed server stays out
	rise := min(max((delay+interval-1)/interval, 1), maxRise)
	t.report.Changed(reentry.at, "this delay becomes rise=%d, which is the number of consecutive health checks that a failed server must pass before it is used again", rise)
	common := importer.Statement{
		{At: timeout.at, Text: fmt.Sprintf("interval=%ds", interval)}, {At: timeout.at, Text: fmt.Sprintf("timeout=%ds", interval)},
		{At: reentry.at, Text: fmt.Sprintf("rise=%d", rise)}, {At: b.at, Text: "fall=1"},
	}
	if withPort {
		common = append(common, importer.Word{At: b.at, Text: fmt.Sprintf("port=%d", port)})
	}
	for _, words := range []importer.Statement{t.checkWords(b, protocol), {{At: b.at, Text: protocol}}} { // else only connect
		if line, ok := t.report.Check(append(words, common...)); ok {
			return line
		}
	}
	return importer.Statement{{At: b.at, Text: "check"}, {At: b.at, Text: "none"}}
}

// checkWords returns the kind of a check, and the options for what it sends and expects.
func (t *translator) checkWords(b *block, protocol string) (words importer.Statement) {
	send, program, expect := b.values["send"], b.values["send_program"], b.values["expect"]
	add := func(from value, name, text string) {
		words = append(words, importer.Word{At: from.at, Text: importer.Option(name, text)})
	}
	pattern, patternOption := t.pattern(b), "expect"
	argv := t.sendProgram(b, "{address}")
	request := plainRequest.FindStringSubmatch(unescaped(send.text))
	words = importer.Statement{{At: b.at, Text: protocol}}
	switch {
	case argv != nil:
		words, patternOption = importer.Statement{{At: program.at, Text: "script"}}, "regex"
		add(program, "path", argv[0])
		for _, a := range argv[1:] {
			add(program, "arg", a)
		}
		t.report.Changed(program.at, "install the program on every director; under Systole, the check passes only if the program also exits with status 0")
	case program.isSet(): // send_program is invalid, which sendProgram has reported
		return words
	case request != nil && protocol == "tcp" && (pattern == "^HTTP" || pattern == "HTTP"):
		words = importer.Statement{{At: send.at, Text: "http"}, {At: expect.at, Text: "status=100-599"}}
		add(send, "path", request[1])
		t.report.Changed(expect.at, "as with Piranha, every HTTP status counts as healthy; to treat HTTP errors as failures, delete status=100-599 from the imported check")
		return words
	case send.text != "":
		add(send, "send", "hex:"+hex.EncodeToString([]byte(unescaped(send.text))))
	}
	if pattern != "" {
		add(expect, patternOption, pattern)
	}
	return words
}

// pattern returns the regular expression for the reply, or "" if none is expected. Plain text must begin the reply.
func (t *translator) pattern(b *block) string {
	expect, regex := b.values["expect"], b.values["use_regex"]
	switch {
	case expect.text == "":
		return ""
	case expect.text == "*":
		return "(?s)."
	case t.on(regex):
		t.report.Taken(regex.at)
		if strings.HasPrefix(expect.text, "hex:") { // without parentheses, the check would read the text as hexadecimal bytes
			return "(" + expect.text + ")"
		}
		return expect.text
	}
	return "^" + escapeControls.Replace(regexp.QuoteMeta(unescaped(expect.text)))
}

// escapeControls escapes the characters that a line cannot hold.
var escapeControls = strings.NewReplacer("\n", `\n`, "\r", `\r`, "\t", `\t`)

// unescaped reads \n, \r and \t; after any other backslash the next character stands for itself.
func unescaped(s string) string {
	var b strings.Builder
	for i := 0; i < len(s); i++ {
		c := s[i]
		if c == '\\' && i+1 < len(s) {
			i++
			c = s[i]
			if n := strings.IndexByte("nrt", c); n >= 0 {
				c = "\n\r\t"[n]
			}
		}
		b.WriteByte(c)
	}
	return b.String()
}

// sendProgram returns the command of send_program, with %h replaced by host, or nil if it is absent or invalid.
func (t *translator) sendProgram(b *block, host string) []string {
	v := b.values["send_program"]
	if !v.isSet() {
		return nil
	}
	t.report.Needless(b.values["send"].at, "this text is not sent, because send_program is set and takes precedence")
	argv := t.program(v)
	for i := 1; i < len(argv); i++ {
		argv[i] = strings.ReplaceAll(argv[i], "%h", host)
	}
	return argv
}

// program cuts a command into words, or reports why it cannot be run and returns nil.
func (t *translator) program(v value) []string {
	argv, err := process.Words(v.text)
	if err != nil {
		t.report.Unsupported(v.at, "%v", err)
		return nil
	}
	if len(argv) == 0 || !path.IsAbs(argv[0]) {
		t.report.Unsupported(v.at, "the program must be specified by its absolute path")
		return nil
	}
	return argv
}
