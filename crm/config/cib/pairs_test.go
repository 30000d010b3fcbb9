package cib

import (
	"strings"
	"testing"

	"systole/resources"
)

func TestPairsAreWhatIsWritten(t *testing.T) {
	e, err := Parse([]byte(`<primitive id="p">
		<meta_attributes id="m"><nvpair id="0" name="a" value="other"/></meta_attributes>
		<instance_attributes id="x"><rule id="r" score="0"/><nvpair id="1" name="a" value="1"/><nvpair id="2" name="b"/></instance_attributes>
		<instance_attributes id="y" score="9"><nvpair id="3" name="a" value="2"/><nvpair id="4" id-ref="0"/></instance_attributes>
	</primitive>`))
	if err != nil {
		t.Fatal(err)
	}
	var ids []string
	for pair := range Pairs(e, "instance_attributes") {
		ids = append(ids, pair.ID())
	}
	if got := strings.Join(ids, ""); got != "1234" {
		t.Errorf("pairs %s", got)
	}
	for name, want := range map[string]string{"a": "1", "b": "", "c": ""} {
		if got := Written(e, "instance_attributes", name); got != want {
			t.Errorf("%s = %q, want %q", name, got, want)
		}
	}
	for range Pairs(nil, "instance_attributes") {
		t.Error("nothing has a pair")
	}
}

// Agents take one word more for yes than the cluster: a value of an agent is not read by [True].
func TestAgentsKnowOneWordMore(t *testing.T) {
	for _, word := range []string{"true", "On", "YES", "y", "1", "false", "off", "No", "n", "0", "ja", "", "2", "t"} {
		agents, err := resources.ParseBool(word)
		if cluster, ok := ParseBool(word); cluster != True(word) || (cluster != agents || ok != (err == nil)) != (word == "ja") {
			t.Errorf("%q: the cluster reads %v (%v), agents %v (%v)", word, cluster, ok, agents, err)
		}
	}
}
