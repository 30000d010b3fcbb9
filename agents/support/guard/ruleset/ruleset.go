// Package ruleset handles saved firewall files, in which administrators may have saved our tables along with their own.
//
// Systole adds nftables tables and iptables chains while it runs, and "nft list ruleset >FILE" saves those too. Such a
// file may fail to load at boot, so [CleanSaved] takes them out again.
package ruleset

import (
	"fmt"
	"net/url"
	"regexp"
	"strings"
)

// needsEscape matches a character that must not appear in the name of a table.
var needsEscape = regexp.MustCompile(`[^A-Za-z0-9_.-]`)

// Escape encodes a name for use in a table's name, as "/2b" for "+". The nft program cannot parse such characters in a saved
// file.
func Escape(name string) string {
	return needsEscape.ReplaceAllStringFunc(name, func(character string) (escaped string) {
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
