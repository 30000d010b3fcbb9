package clitext

import (
	"strings"
	"testing"
)

// A value may go over several lines of text; it stays one line, as in crmsh.
func TestContinuationInsideQuotes(t *testing.T) {
	s, err := Statements("primitive d ocf:x:y params services=\"virtual a;\\\n\t real b\" \\\n  op monitor\nnext one")
	if err != nil {
		t.Fatal(err)
	}
	if got, want := s[0].Args()[3], "services=virtual a; real b"; got != want {
		t.Errorf("the value is %q, want %q", got, want)
	}
	if s[1].Line() != 4 {
		t.Errorf("the next statement is in line %d, want 4", s[1].Line())
	}
}

// However a text was saved or pasted, it says the same.
func TestTextAsPeopleSaveIt(t *testing.T) {
	const want = "primitive|vip|ocf:systole:IPaddr2|params|ip=192.0.2.10|description=the “old” one"
	for name, text := range map[string]string{
		"clean":              "# Büro\nprimitive vip ocf:systole:IPaddr2 params ip=192.0.2.10 description='the “old” one'\n",
		"byte-order mark":    "\ufeffprimitive vip ocf:systole:IPaddr2 params ip=192.0.2.10 description='the “old” one'",
		"Windows":            "primitive vip ocf:systole:IPaddr2 \\\r\n params ip=192.0.2.10 description='the “old” one'\r\n",
		"word processor":     "primitive vip ocf:systole:IPaddr2 params ip=“192.0.2.10” description='the “old” one'\n",
		"web page":           "primitive vip\u00a0ocf:systole:IPaddr2 params ip=\u200b192.0.2.10 description='the “old” one'\n",
		"comment in Latin-1": "# B\xfcro\nprimitive vip ocf:systole:IPaddr2 params ip=192.0.2.10 description='the “old” one'\n",
	} {
		s, err := Statements(text)
		if err != nil || len(s) != 1 {
			t.Errorf("%s: %d statements, %v", name, len(s), err)
			continue
		}
		if got := s[0].Keyword() + "|" + strings.Join(s[0].Args(), "|"); got != want {
			t.Errorf("%s: %s", name, got)
		}
	}
	if _, err := Statements("a\nprimitive B\xfcro x"); err == nil || !strings.Contains(err.Error(), "line 2: the byte 0xfc is not UTF-8") {
		t.Errorf("a name in Latin-1: %v", err)
	}
	if got := FromArgs([]string{"primitive", "vip", "ip=“192.0.2.10”"}).Args()[1]; got != "ip=192.0.2.10" {
		t.Errorf("an argument in typographic quotation marks: %s", got)
	}
}
