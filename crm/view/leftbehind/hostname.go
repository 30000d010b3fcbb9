package leftbehind

import (
	"slices"
	"strings"
	"unicode"
)

// This file recognises directories that are named after a machine.

// HostNamed is the name of such a directory, taken apart.
type HostNamed struct{ before, host, after string }

// Spellings returns host names as programs use them: whole, and without the domain.
func Spellings(hosts ...string) (all []string) {
	for _, host := range hosts {
		short, _, _ := strings.Cut(host, ".")
		all = append(all, host, short, strings.ToLower(host), strings.ToLower(short))
	}
	return all
}

// NamedAfter finds the first of some host names that is a word of a directory's name.
func NamedAfter(name string, hosts []string) (HostNamed, bool) {
	inWord := func(i int) bool {
		return i >= 0 && i < len(name) && unicode.In(rune(name[i]), unicode.Letter, unicode.Digit)
	}
	for _, host := range hosts {
		for i := range len(name) {
			if host != "" && strings.HasPrefix(name[i:], host) && !inWord(i-1) && !inWord(i+len(host)) {
				return HostNamed{name[:i], host, name[i+len(host):]}, true
			}
		}
	}
	return HostNamed{}, false
}

// On is the name that the directory would have on another machine.
func (h HostNamed) On(host string) string { return h.before + host + h.after }

// IsOneOfSeries says that the name only happens to be a host's, as in directories a to z. peers are the other nodes.
func (h HostNamed) IsOneOfSeries(siblings, peers []string) bool {
	const longestIndex = 2
	return len(h.host) <= longestIndex && slices.ContainsFunc(siblings, func(name string) bool {
		index := strings.TrimSuffix(strings.TrimPrefix(name, h.before), h.after)
		isStranger := index != h.host && !slices.Contains(peers, index)
		return h.On(index) == name && len(index) == len(h.host) && isStranger
	})
}
