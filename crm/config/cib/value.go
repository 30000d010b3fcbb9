package cib

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"systole/crm/config/isotime"
	"systole/crm/config/score"
)

// valueKinds has the validator of each kind of attribute value. A validator returns advice for the user if the text is invalid,
// and "" if it is valid. References to other elements accept any text here; reference.go checks them.
var valueKinds = map[string]func(text string) string{
	"id": func(text string) string {
		if !IsName(text) || strings.Contains(text, ":") {
			return "an id must begin with a letter or _ and contain only letters, digits, _ . -"
		}
		return ""
	},
	"ref": anyText, "resource": anyText, "aclrole": anyText,
	"bool": oneOf("true", "false", "1", "0"),
	"truth": func(text string) string { // unlike "bool", also yes, off and so on
		if _, ok := ParseBool(text); !ok {
			return "use true or false"
		}
		return ""
	},
	"devices": func(text string) string {
		if strings.ContainsAny(text, " \t\n") || strings.Contains(","+text+",", ",,") {
			return "use a comma-separated list of ids, without spaces"
		}
		return ""
	},
	"count":    wholeNumber(0, 1<<53),
	"positive": wholeNumber(1, 1<<31),
	"score": func(text string) string {
		n, err := score.Parse(text)
		lowerCaseInfinity := n.IsInfinite() && strings.ContainsAny(text, "infty") // the schema requires upper case
		if err != nil || lowerCaseInfinity {
			return "use an integer, INFINITY or -INFINITY"
		}
		return ""
	},
	"interval": func(text string) string {
		if _, err := isotime.ParseInterval(text); err != nil {
			return "use a duration such as 10s, 500ms, 5min or PT5M"
		}
		return ""
	},
	"role":   oneOf(roles...),
	"action": oneOf("start", "promote", "demote", "stop"),
}

// roles are the current names and the ones before Pacemaker 2.1.
var roles = []string{"Stopped", "Started", "Promoted", "Unpromoted", "Master", "Slave"}

// anyRole is a validator that accepts a role in any letter case, as the scheduler does.
func anyRole(text string) string {
	if slices.ContainsFunc(roles, func(r string) bool { return strings.EqualFold(r, text) }) {
		return ""
	}
	return oneOf(roles...)(text)
}

func anyText(string) string { return "" }

func wholeNumber(from, to int64) func(string) string {
	return func(text string) string {
		if n, err := strconv.ParseInt(text, 10, 64); err != nil || n < from || n > to {
			return fmt.Sprintf("use a whole number from %d to %d", from, to)
		}
		return ""
	}
}

func oneOf(words ...string) func(string) string {
	return func(text string) string {
		if !slices.Contains(words, text) {
			return "use one of " + strings.Join(words, ", ")
		}
		return ""
	}
}

// ParseBool parses a boolean of the CIB, ignoring case: true, on, yes, y, 1, or false, off, no, n, 0.
func ParseBool(text string) (value, ok bool) {
	switch strings.ToLower(text) {
	case "true", "on", "yes", "y", "1":
		return true, true
	case "false", "off", "no", "n", "0":
		return false, true
	}
	return false, false
}

// True reports whether a value of the CIB means yes; anything else is no.
func True(text string) bool {
	yes, _ := ParseBool(text)
	return yes
}
