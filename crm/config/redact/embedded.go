package redact

import (
	"regexp"
	"slices"
	"strings"
)

// This file finds passwords that are a part of a longer value.

// The parts of the patterns in [forms].
const (
	// secretName must end with the word, so that password-file and PasswordAuthentication do not count.
	secretName  = `(?:passw(?:or)?d\d?|passphrase|(?:\b|_|ssh)(?:pass|pwd)|secret|token|(?:api|access|auth|private|secret)[-_]?key|community)`
	secretWords = "pass pwd secret token key community"
	// quotes may be escaped, in a text that is itself a value.
	quotes      = `[\\"']*`
	secretValue = `(?:\\*"([^"]*[^"\\])\\*"|'([^']+)'|\\*([^\s,;&"'\\]+))`
	// nextArgument separates two arguments of a command, or of a script check.
	nextArgument = `["']?\s+(?:arg=)?`
)

// forms are the ways in which a password may appear in a text. Each capture group of a pattern is a password. A pattern is only
// compiled for a text that contains one of its words, which is rare; compiling all at startup would slow down every tool.
var forms = []struct{ words, pattern string }{
	{secretWords, `--no-[\w-]*\s|\b(?:regex|regex-not|expect)=[\w-]*:`},                         // has no group: consumes text that later forms would mistake for a password
	{secretWords, secretName + `\s*=\s*` + secretValue},                                         // mount options, queries, connection strings
	{"authorization cookie", `(?:authorization|cookie):\s*(?:\w+ +)?` + secretValue},            // headers
	{secretWords, `(?:^|["'=\n]|\\n|-H\s*)[\w-]*` + secretName + quotes + `:\s*` + secretValue}, // other headers, JSON
	{secretWords, `--[\w-]*` + secretName + nextArgument + secretValue},                         // long options
	{"@", `://[^\s/:@]*:([^\s/]+)@`},                                                            // URLs
	{"@", `://[^\s/:@[]*:(\d*[^\s\d/][^\s@]*)@`},                                                // URLs with an unescaped slash in the password
	{"@", `https?://([^\s/:@]{8,})@`},                                                           // a token in place of the user
	{"key= pw=", `[?&](?:key|pw)=` + secretValue},
	{"hooks", `(?:hooks\.slack\.com/\w+|/api/webhooks)/([\w/-]+)`},
	{"sshpass", `\bsshpass` + nextArgument + `-p(?:` + nextArgument + `)?` + secretValue},
	{"@", `:([^\s/:]+)@(?:tcp|unix)\(`},              // MySQL's data source names
	{"%", `\buser(?:name)?=[^\s,%]+%` + secretValue}, // CIFS
	{"curl", `\bcurl\b[^;|]*?[ =](?:-[a-z]*u|--user)(?:` + nextArgument + `)?[^\s:]+:([^\s;"'\\]+)`},
	{"mysql mariadb", `(?-i:\b(?:mysql|mariadb)[\w-]*\s(?:[^;|]*?[ =])?-p)` + secretValue},
	{"redis-cli", `\bredis-cli\b[^;|]*?[ =]-a` + nextArgument + secretValue},
	{"auth pass", `(?:\bsend=` + quotes + `|\\n)(?:auth|pass) +(?:[^\s"'\\]+ +)?([^\s"'\\]+)`}, // what a TCP check sends
}

// patternsFor returns the patterns that may match a text.
func patternsFor(text string) (patterns []string) {
	if !strings.ContainsAny(text, "=: \t") { // most values are one word
		return nil
	}
	lower := strings.ToLower(text)
	for _, form := range forms {
		if slices.ContainsFunc(strings.Fields(form.words), func(word string) bool { return strings.Contains(lower, word) }) {
			patterns = append(patterns, form.pattern)
		}
	}
	return patterns
}

// span is the place of a password in a text.
type span struct{ from, to int }

// embedded returns the places of the passwords in a text, in order.
func embedded(text string) (found []span) {
	patterns := patternsFor(text)
	if patterns == nil {
		return nil
	}
	for _, match := range regexp.MustCompile(`(?i)`+strings.Join(patterns, "|")).FindAllStringSubmatchIndex(text, -1) {
		for i := 2; i < len(match); i += 2 {
			if from, to := match[i], match[i+1]; from >= 0 && isLiteral(text[from:to]) {
				found = append(found, span{from, to})
			}
		}
	}
	return found
}

// Text returns a text with [Masked] in place of the passwords in its headers, options, URLs and connection strings.
func Text(text string) string {
	var masked strings.Builder
	copied := 0
	for _, s := range embedded(text) {
		masked.WriteString(text[copied:s.from] + Masked)
		copied = s.to
	}
	return masked.String() + text[copied:]
}
