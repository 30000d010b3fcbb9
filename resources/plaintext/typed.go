package plaintext

import (
	"cmp"
	"strings"
	"unicode/utf8"
)

// marks maps the quotation marks of word processors and web pages to their ASCII equivalents.
var marks = map[rune]byte{
	'“': '"', '”': '"', '„': '"', '‟': '"', '«': '"', '»': '"', '″': '"',
	'‘': '\'', '’': '\'', '‚': '\'', '‛': '\'', '′': '\'',
}

// Typed changes a line as if it had been typed on a keyboard. Typographic quotation marks around a word or a value
// become plain ones. A dash at the beginning of a word (–inf, –A) becomes a hyphen. No-break spaces become spaces.
// Invisible characters are removed. Text between quotation marks stays as it is, and so does an apostrophe within a
// word.
func Typed(s string) string {
	if ascii(s) {
		return s
	}
	var b strings.Builder
	start := true // s is at the start of a word or value
	for len(s) > 0 {
		r, n := utf8.DecodeRuneInString(s)
		if r == '"' || r == '\'' {
			n = quoted(s)
		} else if plain, ok := marks[r]; ok && start {
			inner, rest := enclosed(s[n:], plain)
			b.WriteString(inner)
			s, start = rest, false
			continue
		}
		if strings.ContainsRune("–—−‐‑", r) && start && len(s) > n && alphanumeric(s[n]) {
			b.WriteByte('-')
			s, start = s[n:], false
			continue
		}
		switch r {
		case '\u00a0', '\u2007', '\u202f', '\u3000': // no-break and wide spaces
			b.WriteByte(' ')
			start = true
		case '\u200b', '\u2060', '\ufeff', '\u00ad': // invisible characters are dropped
		case '\\': // keep the escaped character as it is
			if len(s) > 1 {
				_, next := utf8.DecodeRuneInString(s[1:])
				n += next
			}
			fallthrough
		default:
			b.WriteString(s[:n])
			start = strings.ContainsRune(" \t\n=,", r)
		}
		s = s[n:]
	}
	return b.String()
}

func alphanumeric(c byte) bool { return c|0x20 >= 'a' && c|0x20 <= 'z' || c >= '0' && c <= '9' }

func ascii(s string) bool {
	for i := range len(s) {
		if s[i] >= utf8.RuneSelf {
			return false
		}
	}
	return true
}

// quoted returns the length of the quotation at the beginning of s, with its marks; 1 if the closing mark is missing.
func quoted(s string) int {
	for i := 1; i < len(s); i++ {
		switch {
		case s[i] == s[0]:
			return i + 1
		case s[i] == '\\' && s[0] == '"':
			i++
		}
	}
	return 1
}

// enclosed returns the text up to the closing mark, with plain quotation marks around it.
func enclosed(s string, plain byte) (inner, rest string) {
	for i, r := range s {
		if r == rune(plain) || marks[r] == plain {
			return string(plain) + s[:i] + string(plain), s[i+utf8.RuneLen(r):]
		}
	}
	return string(plain) + s, "" // the next reader will notice that the closing mark is missing
}

// Value removes typographic quotation marks around a whole value, also if only one of the two is typographic.
// A shell does not remove them from an argument.
func Value(s string) string {
	first, n := utf8.DecodeRuneInString(s)
	last, m := utf8.DecodeLastRuneInString(s)
	opens, closes := cmp.Or(rune(marks[first]), first), cmp.Or(rune(marks[last]), last)
	if isTypographic := marks[first] != 0 || marks[last] != 0; isTypographic && opens == closes && len(s) >= n+m {
		return s[n : len(s)-m]
	}
	return s
}
