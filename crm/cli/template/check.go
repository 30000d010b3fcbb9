package template

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"systole/agents/check"
	"systole/crm/cli/template/form"
	"systole/resources/servers"
)

// Check is how the cluster asks whether a server answers: [AutoCheck], or a text in the language of package check.
type Check string

// The checks that templates treat specially.
const (
	AutoCheck  Check = "auto"
	NoCheck    Check = "none"
	AliveCheck Check = "alive"
	TCPCheck   Check = "tcp"
)

// The variables that say where clients connect, and how the server is checked there.
const (
	PortVariable  = "port"
	CheckVariable = "check"
)

// DNSPort is where DNS servers listen.
const DNSPort = 53

// ParseCheck reads any check but [AutoCheck]. It keeps the spelling, because machines compare their answers.
func ParseCheck(text string) (Check, error) {
	// crm text takes typographic quotation marks for plain ones, and the saved answers have one line each.
	if strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r > '~' }) {
		return "", fmt.Errorf("%q has a character that is not printable ASCII", text)
	}
	if _, err := check.Parse(text); err != nil {
		return "", fmt.Errorf("%q is not a check such as /health, https:/readyz or tcp: %s", text,
			strings.TrimPrefix(err.Error(), "check: "))
	}
	return Check(text), nil
}

var checkKind = form.Text("a health check, auto or none", func(text string) (Check, error) {
	if Check(text) == AutoCheck {
		return AutoCheck, nil
	}
	return ParseCheck(text)
})

// Variable binds the check. find may be nil.
func (c *Check) Variable(find func() string, update form.Update) form.Variable {
	return form.Variable{
		Name: CheckVariable, Value: form.Bind(c, checkKind),
		Meaning: `a page such as /health or https:/readyz, or any other health check, such as tcp, pgsql or ` +
			`"dns name=example.org"; "alive" tests that the server is not hung; "auto" is alive for nginx, HAProxy ` +
			`and Apache, and none for other units`,
		Default: string(AutoCheck), Asked: form.Never, Find: find, DependsOn: PortVariable, Update: update,
	}
}

// UsualPort is the clients' port that the check among some answers suggests, or "". A bare page suggests none, because
// it is requested with or without TLS. Neither does a web page on a port of its own, which is often a manager's.
func UsualPort(answers form.Answers) string {
	spec := Check(answers[CheckVariable]).Spec()
	isWeb := spec.Kind == check.HTTP || spec.Kind == check.HTTPS
	usual := spec.UsualPort()
	if usual == 0 || !spec.AsksTarget() || spec.Kind == check.Page || isWeb && spec.Port != 0 {
		return ""
	}
	return fmt.Sprint(cmp.Or(spec.Port, usual))
}

// ForUnit returns the check of a unit, which is never [AutoCheck].
func (c Check) ForUnit(unit string) Check {
	switch {
	case c != AutoCheck:
		return c
	case slices.Contains(servers.Units(servers.Web), UnitName(unit)):
		return AliveCheck
	}
	return NoCheck
}

// IsDNSServer says whether a unit is a well-known one. A new site gives it [AliveCheck], which asks for no name: a
// resolver that has lost its upstream servers would fail any query, on all machines.
func IsDNSServer(unit string) bool {
	server, _ := servers.Lookup(unit)
	return server.Kind == servers.DNS
}

// Spec is what the check means. It is zero for [AutoCheck].
func (c Check) Spec() check.Spec {
	spec, _ := check.Parse(string(c)) // its variable has accepted it
	return spec
}

// Escaped is the check as it is written between the double quotes of crm text.
func (c Check) Escaped() string { return strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(string(c)) }

// Quoted is the check as a value in crm text.
func (c Check) Quoted() string { return `"` + c.Escaped() + `"` }
