package verify

import (
	"strings"
	"testing"
)

func TestNeedsOfGFS2(t *testing.T) {
	const (
		both   = "primitive dlm ocf:pacemaker:controld\nprimitive fs Filesystem params fstype=gfs2\n"
		apart  = both + "clone dlms dlm\nclone fss fs\n"
		freeze = "property no-quorum-policy=freeze\n"
	)
	for text, want := range map[string]string{
		both + "group g dlm fs\nclone c g\n" + freeze:                   "",
		apart + "order o Mandatory: dlms fss\n" + freeze:                "",
		apart + "order o Mandatory: dlms d fss\n" + freeze:              "",
		apart + "order o Mandatory: fss d\n" + freeze:                   "this GFS2 file system is not ordered after controld",
		apart + "order o Mandatory: dlms fss\n":                         "no-quorum-policy=freeze",
		both + "group g dlm fs\nclone c g\nproperty stonith-enabled=no": "GFS2 needs fencing",
	} {
		got := matchingFindings(t, text, func(f Finding) bool { return strings.Contains(f.Msg, "GFS2") })
		if want == "" && got != nil || want != "" && (len(got) != 1 || !strings.Contains(got[0], want)) {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}
