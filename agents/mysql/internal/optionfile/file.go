package optionfile

import (
	"path/filepath"
	"slices"
	"strings"
)

// FileOptions name a file without which the server does not start, or does not offer TLS.
var FileOptions = []string{"ssl-cert", "ssl-key", "ssl-ca", "init-file"}

// ParseFile returns the paths that an option file includes (!include, !includedir), and those that it gives to FileOptions.
func ParseFile(text string) (included, named []string) {
	for line := range strings.Lines(text) {
		words := strings.Fields(strings.Replace(line, "=", " ", 1))
		switch {
		case len(words) < 2:
		case words[0] == "!include", words[0] == "!includedir":
			included = append(included, filepath.Clean(strings.Join(words[1:], " ")))
		case slices.Contains(FileOptions, strings.ReplaceAll(words[0], "_", "-")):
			named = append(named, strings.Trim(words[1], `"'`))
		}
	}
	return included, named
}
