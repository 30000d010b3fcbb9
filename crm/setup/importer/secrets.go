package importer

import (
	"regexp"
	"strings"
	"sync"

	"systole/crm/config/redact"
)

// This file keeps passwords out of the report. People paste reports into mails and tickets.

var (
	// secretSetting matches a keyword and its password, such as "auth_pass x" or "passwd=x", in any of the imported formats.
	secretSetting = pattern(`(?i)(\bauth_pass\s+|^\s*password\s+|(?:\b|_)(?:pass|passwd|password|secret)\s*=\s*)("[^"]*"|'[^']*'|[^\s"';$][^\s"';]*)`)
	// deviceLine matches a stonith line of ha.cf, even a commented-out one. Any of its parameters may be the password.
	deviceLine = pattern(`(?i)((?:^[#\s]*stonith\S*|\bstonith_host)\s+\S+\s+\S+\s+)\S.*`)
	// secretRemark matches the rest of a comment after a word such as "password".
	secretRemark = pattern(`(?i)((?:\b|_)(?:pass|passw\w*|passphrase|pwd?|secret|community|credentials?|login)[\s:=]+)\S.*`)
)

// masked joins a line's code and its comment, with all recognisable secrets masked.
func masked(code, comment string) string {
	const replacement = "${1}" + redact.Masked // each pattern's first group is the text before the secret
	line := code + secretRemark().ReplaceAllString(comment, replacement)
	line = redact.Text(secretSetting().ReplaceAllString(line, replacement))
	return deviceLine().ReplaceAllString(line, replacement)
}

// Hide masks a secret in its line, and in all comments.
func (r *Report) Hide(at Place, secret string) {
	if i, ok := r.index[at]; ok && secret != "" {
		r.lines[i].Text = strings.ReplaceAll(r.lines[i].Text, secret, redact.Masked)
		r.HideInComments(secret)
	}
}

// HideInComments masks secrets wherever a comment repeats them.
func (r *Report) HideInComments(secrets ...string) { r.secrets = append(r.secrets, secrets...) }

func (r *Report) maskComments() {
	mask := redact.Replacer(redact.Masked, r.secrets...)
	for i, l := range r.lines {
		code := Uncommented(l.Text, "#!")
		r.lines[i].Text = code + mask.Replace(l.Text[len(code):])
	}
}

// pattern compiles a regular expression on first use, because every tool links this package.
func pattern(text string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(text) })
}
