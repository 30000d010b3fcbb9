package leftbehind

import (
	"slices"
	"strings"
	"unicode"
)

// This file recognises directories that are named after a machine, such as rabbit@node1. After a failover the server
// would create a second one, and start without its data.

// HostNamed is the name of such a directory, split around the host name.
type HostNamed struct{ before, host, after string }

// maxSeriesName is the longest name that may belong to a series of directories, such as a to z or 00 to ff.
const maxSeriesName = 2

// Spellings returns host names as programs use them: with or without the domain, in either case, and as identifiers.
func Spellings(hosts ...string) (all []string) {
	for _, host := range hosts {
		short, _, _ := strings.Cut(host, ".")
		for _, name := range []string{host, short} {
			all = append(all, name)
			if len(name) <= maxSeriesName {
				continue
			}
			for _, word := range []string{name, underscores.Replace(name), strings.ReplaceAll(name, "-", "")} {
				all = append(all, word, strings.ToLower(word), strings.ToUpper(word))
			}
		}
	}
	return all
}

var underscores = strings.NewReplacer("-", "_", ".", "_")

// NamedAfter reports whether the directory name contains one of hosts as a whole word, and splits it around the first match.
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

// IsOneOfSeries reports whether the name matches the host's only by chance, as directory "a" among siblings "a" to "z" does on
// host "a". peers are the host names of the other nodes.
func (h HostNamed) IsOneOfSeries(siblings, peers []string) bool {
	return len(h.host) <= maxSeriesName && slices.ContainsFunc(siblings, func(name string) bool {
		index := strings.TrimSuffix(strings.TrimPrefix(name, h.before), h.after)
		isNoHost := index != h.host && !slices.Contains(peers, index)
		return h.On(index) == name && len(index) == len(h.host) && isNoHost
	})
}
