package livecluster

import (
	"errors"
	"os"
	"strings"
	"testing"

	"systole/crm/admin/source"
	"systole/crm/setup/template/datastep"
)

const configuration = `<cib admin_epoch="0" epoch="1" num_updates="0" validate-with="pacemaker-3.9"><configuration>
<crm_config/>
<nodes>
  <node id="1" uname="a"><instance_attributes id="a-set">
    <nvpair id="a-pg" name="service-pg" value="prepared"/><nvpair id="a-files" name="service-files" value="origin"/>
  </instance_attributes></node>
  <node id="2" uname="b"/>
</nodes>
<resources><group id="pg">
  <primitive id="plain" class="ocf" provider="systole" type="Dummy"><meta_attributes id="plain-set">
    <nvpair id="plain-role" name="target-role" value="Stopped"/>
  </meta_attributes></primitive>
  <primitive id="edited" class="ocf" provider="systole" type="Dummy"><meta_attributes id="edited-set">
    <nvpair id="edited-role" name="target-role" value="Stopped"/><nvpair id="edited-own" name="priority" value="1"/>
  </meta_attributes></primitive>
  <primitive id="other" class="ocf" provider="systole" type="Dummy"><meta_attributes id="other-set">
    <nvpair id="other-role" name="target-role" value="Stopped"/>
  </meta_attributes></primitive>
</group></resources>
<constraints/></configuration><status/></cib>`

func at(place source.Place) *source.Source {
	return source.At(place, func(string) string { return "" })
}

func onFile(t *testing.T) (datastep.Cluster, string) {
	path := t.TempDir() + "/cib.xml"
	if err := os.WriteFile(path, []byte(configuration), 0o600); err != nil {
		t.Fatal(err)
	}
	return Host(at(source.Place{Kind: source.File, Path: path})).Cluster, path
}

func TestAttributeNeedsItsOwnValue(t *testing.T) {
	c, path := onFile(t)
	for attribute, want := range map[string]bool{"service-files": true, "service-pg": false, "service-p": false} {
		if got, err := c.AnyNodeHas(t.Context(), attribute, datastep.Origin); got != want || err != nil {
			t.Errorf("%s: got %t, %v", attribute, got, err)
		}
	}
	os.Remove(path)
	if _, err := c.AnyNodeHas(t.Context(), "service-pg", datastep.Origin); err == nil {
		t.Error("a configuration that cannot be read passes for one without the attribute")
	}
}

func TestClearTargetRoleLeavesNoTrace(t *testing.T) {
	c, path := onFile(t)
	if err := c.ClearTargetRole(t.Context(), []string{"plain", "gone", "edited"}); err != nil {
		t.Fatal(err)
	}
	after, _ := os.ReadFile(path)
	stays := map[string]bool{"plain-set": false, "edited-role": false, "edited-own": true, "other-role": true}
	for id, want := range stays {
		if strings.Contains(string(after), id) != want {
			t.Errorf("%s: want %t in\n%s", id, want, after)
		}
	}
}

func TestSettingsAndDeletion(t *testing.T) {
	c, path := onFile(t)
	ctx := t.Context()
	err := errors.Join(c.SetProperty(ctx, "voting-nodes", "data"), c.SetAttribute(ctx, "b", "service-pg", "origin"), c.RequestStart(ctx, []string{"pg"}),
		c.Delete(ctx, []string{"other"}))
	after, _ := os.ReadFile(path)
	for text, want := range map[string]bool{`name="voting-nodes" value="data"`: true, `name="service-pg" value="origin"`: true, "Stopped": false, `id="other"`: false} {
		if err != nil || strings.Contains(string(after), text) != want {
			t.Errorf("%s: want %t, got %v and\n%s", text, want, err, after)
		}
	}
	if c.RequestStart(ctx, []string{"gone"}) == nil || c.SetAttribute(ctx, "c", "x", "y") == nil {
		t.Error("an unknown resource or node is no error")
	}
}
