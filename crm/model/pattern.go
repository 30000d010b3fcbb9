package model

import (
	"regexp"
	"strings"
)

// Pattern reads the rsc-pattern of a location. The result tells whether it means a resource, and what the groups have found.
// A pattern that cannot be read means none; crm_verify names it.
func Pattern(pattern string) func(id string) (groups []string, meant bool) {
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
