package vip

import (
	"slices"
	"strings"
	"testing"

	"systole/crm/config/clitext"
)

// Whatever is accepted reaches the configuration as one parameter, unchanged.
func FuzzClaim(f *testing.F) {
	const quoted = `/bin/sh -c "a '$B' #c; {{d}}" http://e/?f=g&h`
	for _, s := range []string{"/bin/claim", quoted, "/a\ncommit", `/a \`, "a"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		claim, err := parseClaim(s)
		if err != nil {
			return
		}
		text := "params" + (&Values{Claim: claim}).AddressParams() + " next\n"
		want := []string{"claim=" + strings.TrimSpace(s), "next"}
		if got, err := clitext.Statements(text); err != nil || len(got) != 1 || !slices.Equal(got[0].Args(), want) {
			t.Errorf("%s is read as %v, %v", text, got, err)
		}
	})
}

func TestUnusableClaimIsRefusedWithoutQuotingIt(t *testing.T) {
	for _, s := range []string{"", " ", "curl hunter2", "/bin/a 'hunter2", "/bin/a hunter2\n/bin/b", `/bin/a hunter2\`} {
		if _, err := parseClaim(s); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v", s, err)
		}
	}
}
