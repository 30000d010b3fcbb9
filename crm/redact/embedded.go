package redact

import (
	"regexp"
	"strings"
	"sync"
)

// This file finds passwords that are a part of a longer value.

// embeddedPattern matches a password with the text that announces it. Each group is a password.
var embeddedPattern = sync.OnceValue(func() *regexp.Regexp {
	const (
		// name must end with the word, so that password-file and PasswordAuthentication do not count.
		name = `(?:passw(?:or)?d\d?|passphrase|(?:\b|_|ssh)(?:pass|pwd)|secret|token|(?:api|access|private|secret)[-_]?key|community)`
		// quote may be escaped, in a text that is itself a value.
		quote = `[\\"']*`
		value = `(?:\\*"([^"]*[^"\\])\\*"|'([^']+)'|\\*([^\s,;&"'\\]+))`
		// next separates two arguments of a command, or of a script check.
		next = `["']?\s+(?:arg=)?`
	)
	forms := []string{
		name + `\s*=\s*` + value,                                                   // mount options, queries, connection strings
		`(?:authorization|cookie):\s*(?:\w+ +)?` + value,                           // headers
		`(?:^|["'=\n]|\\n|-H\s*)[\w-]*` + name + quote + `:\s*` + value,            // other headers, JSON
		`://[^\s/:@]*:([^\s/]+)@`,                                                  // URLs
		`:([^\s/:]+)@(?:tcp|unix)\(`,                                               // MySQL's data source names
		`\buser(?:name)?=[^\s,%]+%` + value,                                        // CIFS
		`--[\w-]*` + name + next + value,                                           // long options
		`\bcurl\b[^;|]*?[ =](?:-u|--user)(?:` + next + `)?[^\s:]+:([^\s;"'\\]+)`,   // curl
		`(?-i:\b(?:mysql|mariadb)[\w-]*\s(?:[^;|]*?[ =])?-p)` + value,              // MySQL's clients
		`\bredis-cli\b[^;|]*?[ =]-a` + next + value,                                // Redis's client
		`(?:\bsend=` + quote + `|\\n)(?:auth|pass) +(?:[^\s"'\\]+ +)?([^\s"'\\]+)`, // what a TCP check sends
	}
	return regexp.MustCompile(`(?i)` + strings.Join(forms, "|"))
})

// span is the place of a password in a text.
type span struct{ from, to int }

// embedded returns the places of the passwords in a text, in order.
func embedded(text string) (found []span) {
	if !strings.ContainsAny(text, "=: \t") { // most values are one word
		return nil
	}
	for _, match := range embeddedPattern().FindAllStringSubmatchIndex(text, -1) {
		for i := 2; i < len(match); i += 2 {
			if from, to := match[i], match[i+1]; from >= 0 && plain(text[from:to]) {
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
