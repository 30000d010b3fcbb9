package structure

import (
	"slices"
	"testing"
)

// crm/api is the only public package. A program that imports it must not have to compile the cluster.
func TestLibraryIsSmall(t *testing.T) {
	all, allowed := parse(t), []string{"crm/api", "crm/api/problem", "resources"}
	for _, pkg := range allowed {
		for _, i := range all.imports(pkg) {
			if to, ok := ours(i); ok && !slices.Contains(allowed, to) {
				t.Errorf("%s imports %s, which every user of crm/api would have to compile", pkg, to)
			}
		}
	}
}
