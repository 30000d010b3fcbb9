package leftbehind

import (
	"path"
	"regexp"
	"strings"
)

// This file extracts paths and account names from a configuration file or a command line, without knowing its syntax.

// Mentions are the words of a configuration that may be paths or accounts. None of them need exist.
type Mentions struct {
	Paths     []string
	HomePaths []string // relative to any user's home
	Accounts  []string
}

// variables are the characters that begin a placeholder or a wildcard in a path, as in /var/mail/%u.
const variables = "%$*?["

var (
	homePrefix = regexp.MustCompile(`^(~|%[hH]|\$HOME|/home/[%$*][^/]*)/`)
	homeKey    = regexp.MustCompile(`(?i)^home_`)
	accountKey = regexp.MustCompile(`(?i)(^|[_-])(user|uid|owner)$`)
)

// Add collects the mentions in the words of one text without comments. The word before a value is taken as its key: "user bob".
func (m *Mentions) Add(words []string) {
	key := ""
	for _, word := range words {
		prefix := homePrefix.FindString(word)
		switch {
		case prefix != "", homeKey.MatchString(key) && !path.IsAbs(word):
			if relative := fixedPart("/" + word[len(prefix):])[1:]; relative != "" {
				m.HomePaths = append(m.HomePaths, relative)
			}
		case path.IsAbs(word):
			m.Paths = append(m.Paths, fixedPart(word))
		case accountKey.MatchString(key):
			m.Accounts = append(m.Accounts, word)
		}
		key = word
	}
}

// fixedPart returns the directory before a path's first variable: /var/mail for /var/mail/%u.
func fixedPart(absolute string) string {
	if i := strings.IndexAny(absolute, variables); i >= 0 {
		return path.Dir(absolute[:i])
	}
	return path.Clean(absolute)
}
