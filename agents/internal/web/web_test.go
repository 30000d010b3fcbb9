package web

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestParseTests(t *testing.T) {
	tests, err := parseTests("#\ntest a\nurl /x y\n  match  a  b \nend\ntest\nend")
	want := []keywords{{"test": "a", "url": "/x y", "match": "a  b"}, {"test": ""}}
	if err != nil || !slices.EqualFunc(tests, want, maps.Equal) {
		t.Errorf("%q, %v; want %q", tests, err, want)
	}
	for text, says := range map[string]string{
		"":                             "no test",
		"# nothing":                    "no test",
		"url /\ntest a\nend":           "line 1: a test must begin",
		"test a\nurl /":                `test "a" has no`,
		"test a\nurl /\ntest b\nend":   "line 3",
		"test a\nurl /\nurl /b\nend":   "line 3",
		"test a\npass sesame\nend":     "line 2",
		"test a\nurl /\nend\nsesame b": "line 4",
	} {
		tests, err := parseTests(text)
		if err == nil || !strings.Contains(err.Error(), says) || strings.Contains(err.Error(), "sesame") {
			t.Errorf("%q: %q, %v; want %q", text, tests, err, says)
		}
	}
}

func FuzzParseTests(f *testing.F) {
	f.Add("test a\nurl /\nmatch x\nend")
	f.Add("# test\ntest a\ntest b")
	f.Fuzz(func(t *testing.T, text string) {
		tests, err := parseTests(text)
		if (err == nil) != (len(tests) > 0) {
			t.Errorf("%d tests and %v", len(tests), err)
		}
	})
}

func TestOnServer(t *testing.T) {
	for _, c := range [][4]string{
		{"", "", "", ""}, {"/a?b", "", "", "http://127.0.0.1:80/a?b"}, {"a", "", "8080", "http://127.0.0.1:8080/a"},
		{"/a", "https://web.example:444/status", "80", "https://web.example:444/a"}, {"http://x/", "http://y/", "", "http://x/"},
	} {
		if got, err := ResolvePage(c[0], c[1], c[2]); got != c[3] || err != nil {
			t.Errorf("%q on %q, port %q: %q, %v; want %q", c[0], c[1], c[2], got, err, c[3])
		}
	}
}
