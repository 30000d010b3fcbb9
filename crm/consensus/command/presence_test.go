package command

import (
	"testing"

	"systole/crm/config/cib"
)

func TestRecordReadsMembershipAsWordOrTime(t *testing.T) {
	for _, c := range []struct {
		member, daemon string
		online, silent bool
	}{
		{"true", "online", true, false},
		{"1700000000", "1700000001", true, false},
		{"1700000000", "0", false, false},
		{"false", "offline", false, true},
		{"0", "0", false, true},
	} {
		r := ReadRecord(cib.New("node_state", "in_ccm", c.member, "crmd", c.daemon))
		if r.Online != c.online || r.Silent() != c.silent {
			t.Errorf("%+v: got online %v, silent %v", c, r.Online, r.Silent())
		}
	}
}
