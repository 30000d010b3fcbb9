package template

import (
	"slices"

	"systole/crm/cli/template/form"
	"systole/resources/servers"
)

// Check is how the cluster asks whether a unit's server answers: one of these constants, or the path of a page.
type Check string

// The checks.
const (
	AutoCheck  Check = "auto"
	NoCheck    Check = "none"
	AliveCheck Check = "alive"
	TCPCheck   Check = "tcp"
)

// PortVariable names the port on which a site's server is checked.
const PortVariable = "port"

var checkKind = form.Matching[Check]("a URL path, tcp, alive, auto or none",
	`^(auto|none|alive|tcp|/[A-Za-z0-9._~/+-]*)$`, "/health")

// Variable binds the check. find may be nil.
func (c *Check) Variable(find func() string, update form.Update) form.Variable {
	return form.Variable{
		Name: "check", Value: form.Bind(c, checkKind),
		Meaning: `a page that must return status 200; "tcp" tests only the connection, and "alive" that the server ` +
			`is not hung; "auto" is alive for nginx, HAProxy and Apache, and none for other units`,
		Default: string(AutoCheck), Asked: form.Never, Find: find, Follows: PortVariable, Update: update,
	}
}

// Of returns the check of a unit, which is never [AutoCheck].
func (c Check) Of(unit string) Check {
	switch {
	case c != AutoCheck:
		return c
	case slices.Contains(servers.Units(servers.Web), UnitName(unit)):
		return AliveCheck
	}
	return NoCheck
}
