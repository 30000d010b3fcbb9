package cib

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
)

// TestSharedNames: elements that begin with the same attributes share what they have in common, and nothing else. Every
// way of going on from every beginning is read twice, with and without entities and spaces.
func TestSharedNames(t *testing.T) {
	var tags []string
	for mask := range 64 {
		tag := "<a"
		for i := range 6 {
			if mask&(1<<i) != 0 {
				tag += fmt.Sprintf(` %c="%d&amp;%d"`, 'p'+i, mask, i)
			}
		}
		tags = append(tags, tag+"/>")
	}
	want := "<r>" + strings.Join(tags, "") + strings.Join(tags, "") + "</r>"
	for _, doc := range []string{want, strings.ReplaceAll(want, "&amp;", "-"), strings.ReplaceAll(want, "=", " = ")} {
		root, err := Parse([]byte(doc))
		if err != nil {
			t.Fatal(err)
		}
		if got, want := string(root.AppendCompact(nil)), strings.ReplaceAll(doc, " = ", "="); got != want {
			t.Errorf("read %s\nas %s", want, got)
		}
	}
}

// TestCompact: most of what a large cluster takes are the attributes in its histories, so one must not take much more than
// its place in the document.
func TestCompact(t *testing.T) {
	const tags, each = 20000, 10
	doc := []byte("<r>" + strings.Repeat(`<a b="1" c="2" d="3" e="4" f="5" g="6" h="7" i="8" j="9" k="0"/>`, tags) + "</r>")
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	root, err := Parse(doc)
	if err != nil {
		t.Fatal(err)
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	runtime.KeepAlive(root)
	runtime.KeepAlive(doc)
	const element, attribute = 150, 10
	if took, most := int(after.HeapAlloc)-int(before.HeapAlloc), len(doc)+tags*(element+each*attribute); took > most {
		t.Errorf("the tree takes %d bytes with its document, want at most %d", took, most)
	}
}
