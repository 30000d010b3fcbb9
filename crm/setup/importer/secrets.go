package importer

import (
	"regexp"
	"strings"
	"sync"

	"systole/crm/redact"
)

// This file keeps passwords out of the report. People paste reports into mails and tickets.

var (
	// secretSetting is a password behind its keyword, in the files of all programs.
	secretSetting = pattern(`(?i)(\bauth_pass\s+|^\s*password\s+|(?:\b|_)(?:pass|passwd|password|secret)\s*=\s*)("[^"]*"|'[^']*'|[^\s"';$][^\s"';]*)`)
	// deviceLine is a fence device of ha.cf, also in a comment. Any of its parameters may be the password.
	deviceLine = pattern(`(?i)((?:^[#\s]*stonith\S*|\bstonith_host)\s+\S+\s+\S+\s+)\S.*`)
	// secretRemark matches the rest of a comment after a word such as "password".
	secretRemark = pattern(`(?i)((?:\b|_)(?:pass|passw\w*|passphrase|pwd?|secret|community|credentials?|login)[\s:=]+)\S.*`)
)

// masked joins the two parts of a line, with all recognisable secrets masked.
func masked(code, comment string) string {
	const keyword = "${1}" + redact.Masked
	line := code + secretRemark().ReplaceAllString(comment, keyword)
	line = redact.Text(secretSetting().ReplaceAllString(line, keyword))
	return deviceLine().ReplaceAllString(line, keyword)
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
