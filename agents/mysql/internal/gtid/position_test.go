package gtid

import (
	"strings"
	"testing"
)

const uuidA, uuidB = "3e11fa47-71ca-11e1-9e33-c80aa9429562", "4d22fa47-71ca-11e1-9e33-c80aa9429562"

func TestServerIDs(t *testing.T) {
	seen := map[uint32]string{}
	for _, node := range []string{"a", "b", "store-a", "store-b", "db1.example", "db2.example", ""} {
		for term := range uint64(100) {
			id := ServerID(node, term)
			if who, twice := seen[id]; id == 0 || twice {
				t.Errorf("%q has %d in term %d, as %q", node, id, term, who)
			}
			seen[id] = node
		}
	}
}

func TestPosition(t *testing.T) {
	for _, c := range []struct {
		a, b            string
		covers, covers2 bool
		union           string
	}{
		{"", "", true, true, ""},
		{"0-1-5", "", true, false, "0-1-5"},
		{"0-1-5", "0-2-4", true, false, "0-1-5"},
		{"0-1-5", "0-2-5", false, false, "0-1-5"}, // one number of two servers
		{"0-1-5,1-1-1", "0-1-5", true, false, "0-1-5,1-1-1"},
		{"0-1-5,1-1-1", "0-1-4,1-1-2", false, false, "0-1-5,1-1-2"},
		{uuidA + ":1-5", "", true, false, uuidA + ":1-5"},
		{uuidA + ":1-5", uuidA + ":2:4-5", true, false, uuidA + ":1-5"},
		{uuidA + ":1-2:4-9", uuidA + ":1-3", false, false, uuidA + ":1-9"}, // a gap
		{uuidB + ":1,\n" + strings.ToUpper(uuidA) + ":1-5", uuidA + ":1-6", false, false, uuidA + ":1-6," + uuidB + ":1"},
		{uuidA + ":1-5:night:1-2", uuidA + ":1-5", true, false, uuidA + ":1-5," + uuidA + ":night:1-2"},
	} {
		a, b := pos(t, c.a), pos(t, c.b)
		if a.Covers(b) != c.covers || b.Covers(a) != c.covers2 || a.Union(b).String() != c.union {
			t.Errorf("%q and %q: covers %t, covered %t, union %q", a, b, a.Covers(b), b.Covers(a), a.Union(b))
		}
	}
	for _, bad := range []string{"0-1", "0-1-x", "a", "0-1-2,0-1-3", "4294967296-1-1", "0-1-2,", "x:1", uuidA + ":", uuidA + ":0", uuidA + ":5-4", uuidA + ":1:tag", uuidA + ":1,0-1-2"} {
		if p, err := ParsePosition(bad); err == nil {
			t.Errorf("%q was read as %v", bad, p)
		}
	}
}

// The last transaction that a replica has received may not have arrived whole, so it does not count.
func TestOutstanding(t *testing.T) {
	target, _ := ParsePosition("1-1-9,2-2-50,3-3-4")
	applied, _ := ParsePosition("1-1-9,2-2-40,3-7-4")
	if got := Outstanding(target, applied).String(); got != "2-2-50,3-3-4" {
		t.Errorf("got %s", got)
	}
}

func TestBeyond(t *testing.T) {
	target, _ := ParsePosition("0-1-42")
	for text, want := range map[string]bool{"": false, "0-1-41": false, "0-1-42": false, "0-1-43": true} {
		if p, err := ParsePosition(text); err != nil || p.Beyond(target) != want {
			t.Errorf("%q beyond 0-1-42: %t, %v, want %t", text, !want, err, want)
		}
	}
}

func FuzzPosition(f *testing.F) {
	f.Add("0-1-42,1-7-3")
	f.Add(" 0-1-1 , 2-2-2")
	f.Add(uuidA + ":1-5:7:tag:1,\n" + uuidB + ":3")
	f.Fuzz(func(t *testing.T, s string) {
		p, err := ParsePosition(s)
		if err != nil {
			return
		}
		again, err := ParsePosition(p.String())
		if err != nil || again.String() != p.String() || !p.Covers(again) || !again.Covers(p) {
			t.Errorf("%q: %q, %q, %v", s, p, again, err)
		}
	})
}

func pos(t *testing.T, s string) Position {
	t.Helper()
	p, err := ParsePosition(s)
	if err != nil {
		t.Fatal(err)
	}
	return p
}
