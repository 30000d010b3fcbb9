package model

import (
	"regexp"
	"strings"
)

// Pattern compiles the rsc-pattern of a location; a leading "!" negates it. The function that it returns reports whether a
// resource id matches, with the capture groups. An invalid pattern matches nothing; crm_verify reports it.
func Pattern(pattern string) func(id string) (groups []string, matches bool) {
	text, inverted := strings.CutPrefix(pattern, "!")
	re, err := regexp.CompilePOSIX(text)
	return func(id string) ([]string, bool) {
		if err != nil {
			return nil, false
		}
		groups := re.FindStringSubmatch(id)
		return groups, (groups != nil) != inverted
	}
}
