package problem

import (
	"testing"
	"time"
)

func TestOutageOutlastsTheReturnOfThePeer(t *testing.T) {
	shared := Problem{Kind: Down, Subject: "www", Resources: []string{"www"}, Severity: Critical, Handling: NeedsPerson}
	own := shared
	own.SeenBy = "a"
	var b Book
	b.Adopt([]Problem{own})
	now := time.Unix(1000, 0)
	for range 5 {
		now = now.Add(debounce)
		b.Prolong([]Problem{shared}, now)
		if announced := b.Step(nil, now); announced != nil || !b.AwaitsRepair() {
			t.Fatalf("while www is down: %v", announced)
		}
	}
	if all := Merge([]Problem{shared}, []Problem{own}, func(string) bool { return true }); len(all) != 1 {
		t.Errorf("the peer lists %v", all)
	}
	if announced := b.Step(nil, now.Add(outageDebounce)); len(announced) != 1 || !announced[0].Over() || b.AwaitsRepair() {
		t.Errorf("after the repair: %v", announced)
	}
}
