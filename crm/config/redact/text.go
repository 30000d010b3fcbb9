package redact

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"systole/crm/config/cib"
	"systole/resources"
)

// This file takes values out of texts: messages of agents, errors, logs.

// Blotted is the placeholder for a value that was redacted from a text.
const Blotted = "(hidden)"

const (
	// minValueLen is the length below which a value is not redacted, because it would match parts of many ordinary words.
	minValueLen = 3
	// minPartLen is the same limit for a part of a value, which is more often a common word, such as the path /hook.
	minPartLen = 8
)

// Blotter returns a replacer that redacts the values in all their spellings, in one pass. The longest match wins.
func Blotter(values ...string) *strings.Replacer { return Replacer(Blotted, values...) }

// Replacer is a [Blotter] that writes another placeholder.
func Replacer(placeholder string, values ...string) *strings.Replacer {
	var all, pairs []string
	for _, v := range values {
		for _, secret := range append(passwordsIn(v), v) {
			if len(secret) >= minValueLen {
				all = append(all, spellings(secret)...)
			}
		}
		if part := credential(v); len(part) >= minPartLen {
			all = append(all, spellings(part)...)
		}
	}
	slices.SortFunc(all, func(a, b string) int { return cmp.Or(len(b)-len(a), strings.Compare(a, b)) })
	for _, v := range all {
		pairs = append(pairs, v, placeholder)
	}
	return strings.NewReplacer(pairs...)
}

// passwordsIn returns the passwords inside a value, both as written and URL-decoded, because a program may print either form.
func passwordsIn(v string) (passwords []string) {
	for _, s := range embedded(v) {
		decoded, _ := url.PathUnescape(v[s.from:s.to]) // empty if it is no part of a URL
		passwords = append(passwords, v[s.from:s.to], decoded)
	}
	return passwords
}

// shellSpecial are the characters before which the shell's printf %q puts a backslash.
var shellSpecial = regexp.MustCompile("[][ !\"$&'()*,;<>?\\\\^`{|}]")

// spellings returns a value both verbatim and escaped for XML, Go's %q, a shell (set -x and printf %q) and a URL.
func spellings(v string) []string {
	xml := cib.New("x", "v", v).String()
	quoted := strconv.Quote(v)
	all := []string{
		v, xml[len(`<x v="`) : len(xml)-len(`"/>`)], quoted[1 : len(quoted)-1],
		strings.ReplaceAll(v, `'`, `'\''`), shellSpecial.ReplaceAllString(v, `\$0`), url.QueryEscape(v), url.PathEscape(v),
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// credential is the part of a value that a web server may repeat by itself: the path of a URL, or the token of an Authorization header.
func credential(v string) string {
	if _, rest, isURL := strings.Cut(v, "://"); isURL {
		host, path, _ := strings.Cut(rest, "/")
		if strings.Contains(host, "@") { // the secret is the login
			return ""
		}
		return path
	}
	if scheme, token, _ := strings.Cut(v, " "); slices.Contains([]string{"bearer", "basic", "token"}, strings.ToLower(scheme)) {
		return token
	}
	return ""
}

// Among returns the secret values among an agent's parameters. private are the parameters that the agent marks.
func Among(params map[string]string, private []string) (values []string) {
	for name, value := range params {
		if isSecret(name, value) || isLiteral(value) && slices.Contains(private, name) {
			values = append(values, value)
		}
	}
	slices.Sort(values)
	return values
}

// Result redacts the values in an agent's reason and output. Call it before the result is logged or recorded, because
// later readers no longer know what was secret.
func Result(res resources.Result, values []string) resources.Result {
	if len(values) > 0 {
		b := Blotter(values...)
		res.Reason, res.Output = b.Replace(res.Reason), b.Replace(res.Output)
	}
	return res
}
