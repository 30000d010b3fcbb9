package model

import (
	"strings"
	"testing"
)

func TestFailureAttr(t *testing.T) {
	for name, want := range map[string]FailureAttr{
		"fail-count-db:1#monitor_10000": {Resource: "db:1", Operation: "monitor_10000", Count: true},
		"last-failure-db#stop_0":        {Resource: "db", Operation: "stop_0"},
		"fail-count-last-failure-db":    {Resource: "last-failure-db", Count: true},
		"fail-count-a#b#stop_0":         {Resource: "a#b", Operation: "stop_0", Count: true},
		"master-db":                     {},
	} {
		got, ok := ParseFailureAttr(name)
		if got != want || ok != (want != FailureAttr{}) {
			t.Errorf("%s: got %#v and %v, want %#v", name, got, ok, want)
		}
	}
}

func FuzzFailureAttr(f *testing.F) {
	f.Add("fail-count-db#stop_0")
	f.Add("last-failure-db#")
	f.Fuzz(func(t *testing.T, name string) {
		a, ok := ParseFailureAttr(name)
		if ok && a.String() != strings.TrimSuffix(name, "#") {
			t.Errorf("%q is written as %q", name, a)
		}
	})
}
