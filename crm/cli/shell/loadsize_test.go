package shell

import (
	"strings"
	"testing"

	"systole/crm/config/cib"
)

func TestLoadSize(t *testing.T) {
	for _, c := range []struct {
		what, text string
		refused    bool
	}{
		{"the most resources", strings.Repeat("primitive p Dummy\n", cib.MaxResources), false},
		{"one more", strings.Repeat("primitive p Dummy\n", cib.MaxResources+1), true},
		{"one more in XML", "<resources>" + strings.Repeat("<primitive/>", cib.MaxResources+1), true},
		{"a large status", "<cib><configuration/><status>" + strings.Repeat("<a/>", 600_000), false},
	} {
		if err := checkLoadSize(cib.Empty().Root(), c.text); (err != nil) != c.refused {
			t.Errorf("%s: %v", c.what, err)
		}
	}
}
