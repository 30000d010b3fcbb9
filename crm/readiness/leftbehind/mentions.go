package leftbehind

import (
	"path"
	"regexp"
	"strings"
)

// This file finds places and accounts in a configuration or on a command line, whatever its syntax is.

// Mentions are the words of a configuration that may be paths or accounts. None of them need exist.
type Mentions struct {
	Paths     []string
	HomePaths []string // relative to any user's home
	Accounts  []string
}

// variables are the characters that begin the part of a path that a server fills in.
const variables = "%$*?["

var (
	homePrefix = regexp.MustCompile(`^(~|%[hH]|\$HOME|/home/[%$*][^/]*)/`)
	homeKey    = regexp.MustCompile(`(?i)^home_`)
	accountKey = regexp.MustCompile(`(?i)(^|[_-])(user|uid|owner)$`)
)

// Add collects the mentions in the words of one text, which must have no comments. A word's predecessor is its key.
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
