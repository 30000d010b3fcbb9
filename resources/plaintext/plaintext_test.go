package plaintext_test

import (
	"slices"
	"strings"
	"testing"
	"unicode/utf16"
	"unicode/utf8"

	"systole/resources/plaintext"
)

// A text must read the same in whatever form it was saved.
func TestRead(t *testing.T) {
	const want = "a ü\nb\n"
	for name, doc := range map[string]string{
		"plain": want, "byte-order mark": "\ufeffa ü\nb\n", "Windows": "a ü\r\nb\r\n", "old Mac": "a ü\rb\r", "transferred as text": "a ü\r\r\nb\r\r\n",
		"UTF-16": decodeUTF16("\ufeffa ü\r\nb\r\n", false), "UTF-16, big end first": decodeUTF16("\ufeffa ü\nb\n", true),
	} {
		got := plaintext.Read([]byte(doc))
		if string(got) != want {
			t.Errorf("%s: %q", name, got)
		}
		if again := plaintext.Read(got); string(again) != want {
			t.Errorf("%s, read twice: %q", name, again)
		}
	}
}

// A line added to an old Mac's file does not make one comment of the rest; a
// return within a value stays.
func TestReadReturns(t *testing.T) {
	for in, want := range map[string]string{"# ü\ra\rb\n": "# ü\na\nb\n", "a\nb='c\rd'\n": "a\nb='c\rd'\n"} {
		if got := string(plaintext.Read([]byte(in))); got != want {
			t.Errorf("%q: got %q, want %q", in, got, want)
		}
	}
}

func decodeUTF16(s string, big bool) string {
	var b []byte
	for _, u := range utf16.Encode([]rune(s)) {
		if big {
			b = append(b, byte(u>>8), byte(u))
		} else {
			b = append(b, byte(u), byte(u>>8))
		}
	}
	return string(b)
}

func TestComment(t *testing.T) {
	if got := plaintext.Comment("\x1b[32m# B\xfcro\t\x93Nord\x94 ü\x00"); got != "[32m# B\ufffdro\t\ufffdNord\ufffd ü" {
		t.Errorf("%q", got)
	}
}

func TestProblem(t *testing.T) {
	for line, want := range map[string]string{
		"ip=1 ü\t\ufffd": "",
		"B\xfcro":        "the byte 0xfc is not UTF-8: the file was saved in an older encoding; save it as UTF-8",
		"\x1b[32mx":      "unexpected control character (U+001B): delete it",
		"a\x01":          "unexpected control character (U+0001): delete it",
	} {
		if got := plaintext.Problem(line); got != want {
			t.Errorf("%q: %q, want %q", line, got, want)
		}
	}
}

func TestTyped(t *testing.T) {
	for in, want := range map[string]string{
		"ip=“192.0.2.10”":                 `ip="192.0.2.10"`,
		"ip=„192.0.2.10“ nic=‘eth0’":      `ip="192.0.2.10" nic='eth0'`,
		"ip=“192.0.2.10\" x":              `ip="192.0.2.10" x`,
		"ip=“192.0.2.10":                  `ip="192.0.2.10`,
		`description="the “new” one"`:     `description="the “new” one"`,
		`description='the “new” one' “x”`: `description='the “new” one' "x"`,
		"Peter’s host":                    "Peter’s host",
		"it's “x”":                        `it's "x"`,
		"a\u00a0b\u200bc":                 "a bc",
		"–A −5: x=—1 a–b – c “–d”":        `-A -5: x=-1 a–b – c "–d"`,
		`\“x`: `\“x`,
	} {
		if got := plaintext.Typed(in); got != want {
			t.Errorf("%s: got %s, want %s", in, got, want)
		}
	}
}

func TestValue(t *testing.T) {
	for in, want := range map[string]string{"“192.0.2.10”": "192.0.2.10", "„a b“": "a b", "the “new” one": "the “new” one", "“": "“", "": "", "‘x”": "‘x”"} {
		if got := plaintext.Value(in); got != want {
			t.Errorf("%s: got %s, want %s", in, got, want)
		}
	}
}

func FuzzRead(f *testing.F) {
	for _, s := range []string{"\ufeffa\r\nb", "\xff\xfea\x00", "<?xml version='1.0' encoding='latin1'?>\xfc", "x=“a\\”b\"c’", "\\", "\\“", "'\xfc"} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, doc []byte) {
		text := string(plaintext.Read(doc))
		if again := string(plaintext.Read([]byte(text))); utf8.ValidString(text) && again != text && again != string(plaintext.Read([]byte(again))) {
			t.Errorf("%q is read as %q, then as %q", doc, text, again)
		}
		if typed := plaintext.Typed(text); utf8.ValidString(text) && !utf8.ValidString(typed) {
			t.Errorf("Typed(%q) = %q", text, typed)
		}
		if c := plaintext.Comment(text); !utf8.ValidString(c) {
			t.Errorf("Comment(%q) = %q", text, c)
		}
	})
}

func TestWrap(t *testing.T) {
	got := plaintext.Wrap(strings.Fields("one two three 日本語 four overlongword end"), 11, "* ", "  ")
	if want := []string{"* one two", "  three", "  日本語", "  four", "  overlongword", "  end"}; !slices.Equal(got, want) {
		t.Errorf("%q", got)
	}
}

func TestAnd(t *testing.T) {
	for names, want := range map[string]string{"": "", "a": "a", "a b": "a and b", "a b c": "a, b and c"} {
		if got := plaintext.And(strings.Fields(names)); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestJoinedFilesAndMixedQuotes(t *testing.T) {
	if got := string(plaintext.Read([]byte("\ufeff# one\r\n\ufeff# two\r\n"))); got != "# one\n# two\n" {
		t.Errorf("joined files: %q", got)
	}
	for value, want := range map[string]string{`"it works”`: "it works", `“it works"`: "it works", `"kept"`: `"kept"`, `5”`: `5”`, `”`: `”`} {
		if got := plaintext.Value(value); got != want {
			t.Errorf("%s: got %s, want %s", value, got, want)
		}
	}
	if got := plaintext.Problem("p\x00r\x00"); !strings.Contains(got, "UTF-16") {
		t.Errorf("UTF-16 without a mark: %s", got)
	}
}
