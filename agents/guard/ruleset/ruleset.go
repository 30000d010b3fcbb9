// Package ruleset handles saved firewall files, in which administrators may have saved our tables along with their own.
package ruleset

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var unreadable = regexp.MustCompile(`[^A-Za-z0-9_.-]`)

// Escape encodes a name for use in a table's name, as "/2b" for "+". The nft program cannot parse such characters in a saved
// file.
func Escape(name string) string {
	return unreadable.ReplaceAllStringFunc(name, func(character string) (escaped string) {
		for _, b := range []byte(character) {
			escaped += fmt.Sprintf("/%02x", b)
		}
		return escaped
	})
}

// Unescape undoes [Escape]. It returns other names as they are.
func Unescape(escaped string) string {
	name, err := url.PathUnescape(strings.ReplaceAll(escaped, "/", "%"))
	if err != nil {
		return escaped
	}
	return name
}

// bootFiles are the files in /etc from which distributions load the firewall.
var bootFiles = []string{"nftables.conf", "sysconfig/nftables.conf", "iptables/rules.v4", "iptables/rules.v6", "sysconfig/iptables", "sysconfig/ip6tables"}

var (
	ours    = regexp.MustCompile(`(?m)^(?:\s*table \w+ (systole-\S+) \{|:(SYSTOLE-\S+))`)
	include = regexp.MustCompile(`(?m)^\s*include\s+"([^"]+)"`)
)

// CheckSaved returns a warning if the firewall that is loaded at boot contains our rules. It skips files that it cannot read.
func CheckSaved(etc string) error {
	var files []string
	for _, name := range bootFiles {
		files = append(files, filepath.Join(etc, name))
	}
	for i := 0; i < len(files); i++ {
		text, err := os.ReadFile(files[i])
		if err != nil {
			continue
		}
		name, patterns := scan(string(text))
		if name != "" {
			return fmt.Errorf("%s contains %s, so it may fail to load at boot or bring back outdated rules: "+
				"delete Systole's rules from that file", files[i], name)
		}
		for _, file := range expand(etc, patterns) {
			if !slices.Contains(files, file) {
				files = append(files, file)
			}
		}
	}
	return nil
}

// scan returns the first of our tables or chains in a file, and what the file includes.
func scan(text string) (name string, patterns []string) {
	if !strings.Contains(text, "include") && !strings.Contains(strings.ToLower(text), "systole-") {
		return "", nil // a long blocklist need not be matched
	}
	found := ours.FindStringSubmatch(text)
	if found != nil {
		name = found[1] + found[2]
	}
	for _, line := range include.FindAllStringSubmatch(text, -1) {
		patterns = append(patterns, line[1])
	}
	return name, patterns
}

func expand(etc string, patterns []string) (files []string) {
	for _, pattern := range patterns {
		if !filepath.IsAbs(pattern) {
			pattern = filepath.Join(etc, pattern)
		}
		matches, _ := filepath.Glob(pattern) // a malformed pattern includes nothing
		files = append(files, matches...)
	}
	return files
}
