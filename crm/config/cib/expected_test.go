package cib

import "testing"

// FuzzParseExpected: what is accepted reads the same when it has been printed.
func FuzzParseExpected(f *testing.F) {
	for _, s := range []string{"0.12.3", "0.12", "1", "a.b", ""} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		v, err := ParseExpected(s)
		if err != nil {
			return
		}
		if again, err := ParseExpected(v.String()); err != nil || again != v {
			t.Errorf("%q reads as %v, and that as %v, %v", s, v, again, err)
		}
	})
}
