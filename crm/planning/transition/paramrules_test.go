package transition

import (
	"slices"
	"testing"

	"systole/resources"
)

func TestParamRules(t *testing.T) {
	m, err := resources.ParseMetadata([]byte(`<resource-agent name="Toy"><version>1.1</version><parameters>
<parameter name="port"/><parameter name="colour" reloadable="1"/><parameter name="password" reloadable="1"/>
</parameters><actions><action name="start"/><action name="reload-agent"/></actions></resource-agent>`))
	if err != nil {
		t.Fatal(err)
	}
	got := NewParamRules(m)
	if got.Reload != resources.ActionReloadAgent || !slices.Equal(got.restart, []string{"port"}) || !slices.Equal(got.private, []string{"password"}) {
		t.Errorf("got %+v", got)
	}
	op := resources.Op{Params: map[string]string{"port": "1", "colour": "2", "password": "x"}}
	d := got.Digests(op)
	if d["op-force-restart"] != " port " || d["op-secure-params"] != " password " {
		t.Errorf("lists: %q", d)
	}
	op.Params["password"] = "y"
	if e := got.Digests(op); e["op-digest"] == d["op-digest"] || e["op-secure-digest"] != d["op-secure-digest"] || e["op-restart-digest"] != d["op-restart-digest"] {
		t.Errorf("a new password gives %q, before %q", e, d)
	}
	op.Interval = 1e9
	if _, ok := got.Digests(op)["op-restart-digest"]; ok {
		t.Error("a recurring operation cannot be reloaded")
	}
	if list(nil) != " " {
		t.Error("an empty list must still be one, or every parameter counts")
	}
}
