// Package ruleset handles saved firewall files, in which administrators may have saved our tables along with their own.
package ruleset

import (
	"fmt"
	"net/url"
	"regexp"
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
