package cib

import (
	"bytes"
	"unicode"
	"unicode/utf8"
)

// isName checks the Name production of XML 1.0 (fifth edition, 2.3), with at most
// one colon as Namespaces in XML asks.
func isName(b []byte) bool {
	if len(b) == 0 || bytes.Count(b, []byte(":")) > 1 {
		return false
	}
	for i := 0; i < len(b); {
		c := b[i]
		if c < utf8.RuneSelf {
			if !asciiName[c] || i == 0 && (c == '-' || c == '.' || '0' <= c && c <= '9') {
				return false
			}
			i++
			continue
		}
		r, n := utf8.DecodeRune(b[i:])
		allowed := unicode.Is(nameStart, r) || i > 0 && unicode.Is(nameMore, r)
		if !allowed || r == utf8.RuneError && n == 1 {
			return false
		}
		i += n
	}
	return true
}

var asciiName = func() (t [utf8.RuneSelf]bool) {
	for c := range t {
		alphanumeric := 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9'
		t[c] = alphanumeric || c == '_' || c == ':' || c == '-' || c == '.'
	}
	return t
}()

// nameStart has the non-ASCII characters that may begin a name, and nameMore those that may also follow.
var nameStart = &unicode.RangeTable{
	R16: []unicode.Range16{
		{0xC0, 0xD6, 1}, {0xD8, 0xF6, 1}, {0xF8, 0x2FF, 1}, {0x370, 0x37D, 1}, {0x37F, 0x1FFF, 1},
		{0x200C, 0x200D, 1}, {0x2070, 0x218F, 1}, {0x2C00, 0x2FEF, 1}, {0x3001, 0xD7FF, 1},
		{0xF900, 0xFDCF, 1}, {0xFDF0, 0xFFFD, 1},
	},
	R32: []unicode.Range32{{0x10000, 0xEFFFF, 1}},
}

var nameMore = &unicode.RangeTable{
	R16: []unicode.Range16{{0xB7, 0xB7, 1}, {0x300, 0x36F, 1}, {0x203F, 0x2040, 1}},
}
