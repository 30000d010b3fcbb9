package vip

import (
	"errors"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	agent "systole/agents/vip"
	"systole/crm/admin/verify"
	"systole/crm/setup/template"
	"systole/crm/setup/template/form"
)

// This file has the variable for a hosting provider's failover IP. Unlike other values, it may contain spaces and
// quotes, so it goes only into the configuration, and only through [Values.AddressParams].

// Claim is the command that makes the provider route the address to this machine, or "".
type Claim string

func (c *Claim) Variable() form.Variable {
	return form.Variable{
		Name: agent.ClaimParam, Value: form.Bind(c, form.Or("none", form.Text("a command", parseClaim))),
		Meaning: "the command that tells a hosting provider to route the address to the machine on which it runs",
		Default: "none", Asked: form.Never, Update: form.Changeable,
	}
}

// parseClaim validates the command. Its errors never include the command, which may contain an API token.
func parseClaim(s string) (Claim, error) {
	unusable := func(r rune) bool { return r == '\\' || r == utf8.RuneError || !unicode.IsPrint(r) }
	if strings.ContainsFunc(s, unusable) {
		return "", errors.New("the command must be one line without backslashes; put anything else into a script")
	}
	words, err := agent.ClaimWords(s)
	if err == nil && len(words) == 0 {
		err = errors.New("the command is empty; use none for no command")
	}
	return Claim(strings.TrimSpace(s)), err
}

// check refuses shell syntax in a new command. This is separate from parseClaim, which must still accept such a command in the
// saved answers of an existing site.
func (c Claim) check(p *template.Planner) {
	if err := verify.Command(string(c)); err != nil {
		p.Refuse("%s: %v", agent.ClaimParam, err)
	}
}

var credentialWords = regexp.MustCompile(`(?i)token|secret|passw|key|bearer|auth`)

// warnings points out a token among the command's arguments. The resource has them in clear text.
func (c Claim) warnings(resource string) []string {
	if _, arguments, _ := strings.Cut(string(c), " "); !credentialWords.MatchString(arguments) {
		return nil
	}
	return []string{"the arguments of claim are not secret: they are in the configuration, in every backup, and in the list " +
		"of processes; store a token with crm resource secret set " + resource + " claim_secret -C"}
}

// programs returns the command's program as a list, which is empty without a command.
func (c Claim) programs() []string {
	words, _ := agent.ClaimWords(string(c)) // its variable has accepted it
	return words[:min(1, len(words))]
}

// AddressParams adds the command to the virtual IP resource. It overrides [template.Pair.AddressParams].
func (v *Values) AddressParams() string {
	if v.Claim == "" {
		return ""
	}
	return " " + agent.ClaimParam + `="` + strings.ReplaceAll(string(v.Claim), `"`, `\"`) + `"`
}
