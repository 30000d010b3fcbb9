package explain

import (
	"strings"
	"testing"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
)

// A change that is tried out takes effect, wherever the value in force is written.
func TestEditsChangeWhatIsInForce(t *testing.T) {
	for what, sets := range map[string]string{
		"two scores": `<SET id="ID-1" score="1"><nvpair id="ID-1p" name="x" value="old"/></SET><SET id="ID-2" score="INFINITY"><nvpair id="ID-2p" name="x" value="old"/></SET>`,
		"an id-ref":  `<SET id="ID-1"/><SET id-ref="shared-SET"/>`,
	} {
		of := func(id, tag string) string { return strings.NewReplacer("ID", id, "SET", tag).Replace(sets) }
		shared := func(tag string) string {
			return `<` + tag + ` id="shared-` + tag + `" score="9"><nvpair id="p-` + tag + `" name="x" value="old"/></` + tag + `>`
		}
		root, err := cib.Parse([]byte(`<cib validate-with="pacemaker-3.9"><configuration><crm_config>` + shared("cluster_property_set") + of("o", "cluster_property_set") + `</crm_config>` +
			`<nodes><node id="1" uname="a">` + of("n", "instance_attributes") + `</node><node id="2" uname="b">` + shared("instance_attributes") + `</node></nodes>` +
			`<resources><primitive id="r">` + of("r", "meta_attributes") + `</primitive><primitive id="s">` + shared("meta_attributes") + `</primitive></resources></configuration></cib>`))
		if err != nil {
			t.Fatal(err)
		}
		v := effective.Read(withProperty("x", "new")(withNodePair("a", "instance_attributes", "x", "new")(withMeta("r", "x", "new")(root))), now)
		r, _ := v.Resource("r")
		if got := strings.Join([]string{v.Options().All()["x"], v.Node("a")["x"], v.Meta(r)["x"], v.Node("b")["x"]}, " "); got != "new new new old" {
			t.Errorf("%s: the cluster, the node, the resource and another node have %q", what, got)
		}
	}
}
