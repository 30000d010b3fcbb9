package sizelimit

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"systole/crm/config/cib"
)

// with is a CIB with one resource that has these parameters.
func with(provider string, values ...string) *cib.Element {
	set := cib.New("instance_attributes", "id", "s")
	for i, v := range values {
		set = set.Append(cib.New("nvpair", "id", fmt.Sprint("p", i), "name", fmt.Sprint("n", i), "value", v))
	}
	rsc := cib.New("primitive", "id", "r", "class", "ocf", "provider", provider, "type", "T").Append(set)
	return cib.New("cib").Append(cib.New("configuration").Append(cib.New("resources").Append(rsc)))
}

// templated is a CIB with one resource that has this parameter, and the agent of a template.
func templated(value string) *cib.Element {
	set := with("a", value).Path("configuration", "resources", "primitive", "instance_attributes")
	return cib.New("cib").Append(cib.New("configuration").Append(cib.New("resources").Append(
		cib.New("template", "id", "t", "class", "ocf", "provider", "a", "type", "T"), cib.New("primitive", "id", "r", "template", "t").Append(set))))
}

// many is a CIB with n resources.
func many(n int) *cib.Element {
	group := cib.New("group", "id", "g")
	for i := range n {
		group = group.WithChildren(append(group.Children(), cib.New("primitive", "id", fmt.Sprint("r", i), "class", "ocf", "provider", "systole", "type", "Dummy"))...)
	}
	return cib.New("cib").Append(cib.New("configuration").Append(cib.New("resources").Append(group)))
}

func TestCheck(t *testing.T) {
	text := func(n int) string { return strings.Repeat("x", n) }
	const most = MaxString - len("OCF_RESKEY_n0=") - 1
	large := make([]string, 20)
	for i := range large {
		large[i] = text(100 << 10)
	}
	for _, c := range []struct {
		what          string
		before, after *cib.Element
		want          string
	}{
		{"fits", with("a"), with("a", text(most)), ""},
		{"one byte too long", with("a"), with("a", text(most+1)), fmt.Sprintf("parameter \"n0\" of r is %d bytes long, but the kernel can pass at most %d bytes to an agent: store the value in a file", most+1, most)},
		{"longer than before", with("a", text(most+1)), with("a", text(most+2)), "parameter \"n0\" of r"},
		{"as long as before", with("a", text(most+1)), with("a", text(most+1), "new"), ""},
		{"of a template's agent", with("a"), templated(text(most + 1)), "parameter \"n0\" of r"},
		{"of a native agent", with("systole"), with("systole", text(most+1)), ""},
		{"many long ones", with("a"), with("a", large...), "the parameters of r add up to"},
		{"a configuration nobody can read", with("systole"), with("systole", text(MaxConfiguration)), "the largest object is r ("},
		{"as many resources as may be", with("a"), many(MaxResources), ""},
		{"a resource too many", many(MaxResources), many(MaxResources + 1), fmt.Sprintf("%d resources, but the limit is %d", MaxResources+1, MaxResources)},
		{"too many already", many(MaxResources + 2), many(MaxResources + 1), ""},
		{"a configuration that shrinks", with("systole", text(MaxConfiguration+9)), with("systole", text(MaxConfiguration)), ""},
	} {
		got := fmt.Sprint(Check(c.before, c.after))
		if c.want == "" && got != "<nil>" || !strings.Contains(got, c.want) {
			t.Errorf("%s: %.300s, want %q", c.what, got, c.want)
		}
	}
}

// The kernel is the judge of MaxString.
func TestMaxString(t *testing.T) {
	for _, c := range []struct {
		length int
		runs   bool
	}{{MaxString - 1, true}, {MaxString, false}} {
		cmd := exec.Command("/bin/true")
		cmd.Env = []string{"A=" + strings.Repeat("x", c.length-2)}
		if err := cmd.Run(); (err == nil) != c.runs {
			t.Errorf("a variable of %d bytes and its zero: %v", c.length, err)
		}
	}
}
