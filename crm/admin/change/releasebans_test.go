package change

import (
	"strings"
	"testing"
	"time"

	"systole/crm/api/exit"
	"systole/crm/config/cib"
)

func TestReleaseBanIsNotDroppedInPassing(t *testing.T) {
	const ban = `<constraints><rsc_location id="cli-ban-older-release-A-on-n2" rsc="A" node="n2" score="-INFINITY"/></constraints>`
	banned, err := cib.Parse([]byte(strings.Replace(doc, "<constraints/>", ban, 1)))
	if err != nil {
		t.Fatal(err)
	}
	hasBan := func(root *cib.Element) bool { return strings.Contains(root.String(), "older-release") }
	toN2 := Relocation{Resource: "A", Node: "n2"}
	if root, _, err := Move(banned, toN2, time.Now()); exit.Of(err) != exit.Unsafe || !hasBan(root) {
		t.Errorf("a move to the older node: %v", err)
	}
	toN2.AcceptsOlder = true
	if root, _, err := Move(banned, toN2, time.Now()); err != nil || hasBan(root) {
		t.Errorf("a forced move: %v", err)
	}
	cleared, _ := Clear(banned, ClearFilter{Resource: "A"})
	if !hasBan(cleared) || !hasBan(Ban(banned, Location{Resource: "A", Node: "n2"})) {
		t.Error("it was taken for an ordinary ban")
	}
	if !hasBan(WithReleaseBansOf(parsed(t), banned)) || hasBan(WithReleaseBansOf(banned, parsed(t))) {
		t.Error("a rollback has changed it")
	}
}
