package agents

import (
	"slices"
	"testing"
)

const fourCopies = `<pacemaker-result><nodes>
<node name="a" online="true"/><node name="b" online="true"/><node name="c" online="true" standby="true"/><node name="d" online="false"/>
</nodes><resources><clone>
<resource id="web"><node name="a"/></resource><resource id="web" failed="true"><node name="b"/></resource>
<resource id="web"><node name="c"/></resource><resource id="web"><node name="d"/></resource><resource id="web"/>
</clone></resources></pacemaker-result>`

func FuzzWorkingNodes(f *testing.F) {
	f.Add(fourCopies)
	f.Fuzz(func(t *testing.T, doc string) {
		got, err := workingNodes([]byte(doc), "web")
		if doc == fourCopies && !slices.Equal(got, []string{"a"}) {
			t.Errorf("%q (%v), want only a", got, err)
		}
	})
}
