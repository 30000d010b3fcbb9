package check

import (
	"fmt"
	"strings"
)

// This file splits the text of a check, such as `http path="/a b"`, into words.

// word is `name=value`, or a bare name.
type word struct {
	name, value string
	bare        bool
}

// maxText bounds a check's text; an HTTP header or a payload fits many times.
const maxText = 64 << 10

// split reads words separated by blanks. Quotes may enclose a value or a part of it.
func split(text string) ([]word, error) {
	if len(text) > maxText {
		return nil, fmt.Errorf("the text is %d bytes long; the limit is %d", len(text), maxText)
	}
	var words []word
	for rest := strings.TrimLeft(text, blanks); rest != ""; rest = strings.TrimLeft(rest, blanks) {
		end := strings.IndexAny(rest, blanks+"=")
		if end < 0 {
			end = len(rest)
		}
		w := word{name: rest[:end], bare: true}
		rest = rest[end:]
		if strings.ContainsAny(w.name, `"'`) || w.name == "" {
			return nil, fmt.Errorf("column %d: quotes are only allowed around a value, as in name=\"…\"", len(text)-len(rest)-end+1)
		}
		if strings.HasPrefix(rest, "=") {
			var err error
			if w.value, rest, err = unquote(rest[1:]); err != nil {
				return nil, fmt.Errorf("option %s: %w", w.name, err)
			}
			w.bare = false
		}
		words = append(words, w)
	}
	return words, nil
}

const blanks = " \t\r\n"

// unquote reads a value up to a blank outside of quotes.
func unquote(text string) (v, rest string, err error) {
	var b strings.Builder
	var openQuote byte // 0 outside of quotes
	for i := 0; i < len(text); i++ {
		c := text[i]
		switch {
		case openQuote != 0 && c == openQuote:
			openQuote = 0
		case openQuote == '"' && c == '\\' && i+1 < len(text) && (text[i+1] == '"' || text[i+1] == '\\'):
			i++
			b.WriteByte(text[i])
		case openQuote == 0 && (c == '"' || c == '\''):
			openQuote = c
		case openQuote == 0 && strings.IndexByte(blanks, c) >= 0:
			return b.String(), text[i:], nil
		case c < ' ' && c != '\t' || c == 0x7f:
			return "", "", fmt.Errorf("unexpected control character (0x%02x); specify binary data as hex:…", c)
		default:
			b.WriteByte(c)
		}
	}
	if openQuote != 0 {
		return "", "", fmt.Errorf("the quote %c is not closed", openQuote)
	}
	return b.String(), "", nil
}

// quote is the inverse of unquote. It adds quotes only if the value needs them.
func quote(s string) string {
	if s != "" && !strings.ContainsAny(s, blanks+`"';#`) { // ; and # end a line where checks appear in a director's configuration
		return s
	}
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(s) + `"`
}
