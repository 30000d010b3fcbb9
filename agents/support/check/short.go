package check

import (
	"fmt"
	"strings"
)

// This file reads the short forms, which give a kind and its main option in one word that needs no quotes.

// mainOptions are what follows the colon of a short form.
var mainOptions = map[Kind]string{Page: "path", HTTP: "path", HTTPS: "path", Script: "path", File: "path", DNS: "name"}

const shortFormsDoc = "A kind and its main option can be written as one word, which other options may follow. " +
	"`https:/readyz` stands for `https path=/readyz`, and likewise for `http`, `script` and `file`. " +
	"`dns:example.org` stands for `dns name=example.org`, and `/health` for `page path=/health`."

// splitCheck is [split] for a whole check. The value of a short form is taken literally.
func splitCheck(text string) ([]word, error) {
	first := strings.TrimLeft(text, blanks)
	rest := ""
	if end := strings.IndexAny(first, blanks); end >= 0 {
		first, rest = first[:end], first[end:]
	}
	if strings.HasPrefix(first, "/") {
		first = string(Page) + ":" + first
	}
	kind, value, hasColon := strings.Cut(first, ":")
	option := mainOptions[Kind(kind)]
	switch {
	case !hasColon || option == "":
		return split(text)
	case strings.HasPrefix(value, "//") && Kind(kind) != Page:
		return nil, fmt.Errorf("%q names a host, but a check is given its server; write %s:/PATH", first, kind)
	}
	return split(kind + " " + option + "=" + quote(value) + rest)
}
