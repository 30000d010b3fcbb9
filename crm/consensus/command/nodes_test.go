package command

import (
	"testing"

	"systole/crm/config/cib"
)

func TestAWitnessMarkMustBeInForce(t *testing.T) {
	set := func(score, value string) *cib.Element {
		return cib.New("instance_attributes", "score", score).Append(cib.New("nvpair", "name", "witness", "value", value))
	}
	if !IsWitness(cib.New("node").Append(set("1", "yes"))) || IsWitness(cib.New("node")) {
		t.Error("witness=yes must mark a witness, and nothing must not")
	}
	for score, want := range map[string]bool{"0": true, "2": false} {
		if got := IsWitness(cib.New("node").Append(set("1", "true"), set(score, "false"))); got != want {
			t.Errorf("witness=true with score 1, witness=false with score %s: %v, want %v", score, got, want)
		}
	}
}
