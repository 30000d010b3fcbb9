package status_test

import (
	"slices"
	"testing"

	"systole/crm/planning/status"
)

func TestBaseName(t *testing.T) {
	for name, want := range map[string]string{"web": "web", "web:3": "web", "web:12": "web", "web:x": "web:x", ":3": ":3", "a:b:1": "a:b", "web:": "web:"} {
		if got := status.BaseName(name); got != want {
			t.Errorf("%q is an instance of %q, want %q", name, got, want)
		}
	}
}

func TestCompareNames(t *testing.T) {
	names := []string{"node10", "Node2", "node", "node1", "b", "a20x", "a3y"}
	slices.SortFunc(names, status.CompareNames)
	if want := []string{"a3y", "a20x", "b", "node", "node1", "Node2", "node10"}; !slices.Equal(names, want) {
		t.Errorf("%q, want %q", names, want)
	}
}
