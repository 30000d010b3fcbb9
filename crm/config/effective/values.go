package effective

import (
	"strconv"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/isotime"
)

// TruthOr parses a boolean, and returns otherwise if s is not one.
func TruthOr(s string, otherwise bool) bool {
	if v, ok := cib.ParseBool(s); ok {
		return v
	}
	return otherwise
}

// Millis reads a length of time as the CIB writes them ("10s", "5min", "PT1H", a bare number of seconds), in
// milliseconds; ok is false for anything else.
func Millis(s string) (ms int64, ok bool) {
	d, err := isotime.ParseInterval(s)
	return d.Milliseconds(), err == nil
}

// Number returns the whole number that a text begins with, 0 without one.
func Number(s string) int {
	rest := strings.TrimLeft(strings.TrimLeft(s, "+-"), "0123456789")
	n, _ := strconv.Atoi(s[:len(s)-len(rest)])
	return n
}

// Limit parses a count such as clone-max. It returns otherwise for "", and 0 for a negative number.
func Limit(s string, otherwise int) int {
	if s == "" {
		return otherwise
	}
	return max(Number(s), 0)
}

// Role is the role of a resource instance.
type Role uint8

// The roles. Started is what a resource without roles has when active.
const (
	RoleUnknown Role = iota
	RoleStopped
	RoleStarted
	RoleUnpromoted
	RolePromoted
)

var roleNames = [...]string{"Unknown", "Stopped", "Started", "Unpromoted", "Promoted"}

// roles maps the lower-case names of roles, both current and legacy, to the roles.
var roles = map[string]Role{
	"stopped": RoleStopped, "started": RoleStarted, "unpromoted": RoleUnpromoted, "slave": RoleUnpromoted, "promoted": RolePromoted, "master": RolePromoted,
}

// String returns the role's present-day name.
func (r Role) String() string { return roleNames[r] }

// ParseRole parses a current or legacy role name (Master, Slave), ignoring case. It returns RoleUnknown for anything else.
func ParseRole(s string) Role { return roles[strings.ToLower(s)] }
