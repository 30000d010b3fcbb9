package previous

import (
	"maps"
	"testing"

	"systole/crm/config/cib"
)

func TestMarksAreWrittenOnceForEachRun(t *testing.T) {
	state := func(marks string) *cib.CIB {
		c, err := cib.ParseCIB([]byte(`<cib><configuration><crm_config/><nodes><node id="1" uname="a"/></nodes><resources/><constraints/></configuration>
			<status><node_state id="1" uname="a" in_ccm="true" crmd="online" join="member" incarnation="8" ` + marks + `/></status></cib>`))
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	want := map[string]string{"risk-edition": "2 8", "knows-auxiliaries": "8"} // as release 1.4.0 writes them
	for _, marks := range []string{"", `risk-edition="2 7" knows-auxiliaries="7"`, `risk-edition="2 8"`} {
		if change := MissingMarks(state(marks), "a", 8); change == nil || !maps.Equal(change.Set, want) {
			t.Errorf("with %s: %+v", marks, change)
		}
	}
	if change := MissingMarks(state(`risk-edition="2 8" knows-auxiliaries="8"`), "a", 8); change != nil {
		t.Errorf("the marks are written again: %+v", change)
	}
	if change := MissingMarks(state(""), "a", 9); change != nil {
		t.Errorf("a run that has not joined yet is marked: %+v", change)
	}
}
