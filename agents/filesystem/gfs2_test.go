package filesystem

import (
	"strings"
	"testing"

	"systole/resources"
)

func TestGFS2MustLockAcrossNodes(t *testing.T) {
	clone := resources.Op{Meta: map[string]string{"clone": "0", "clone_max": "3"}}
	for _, tt := range []struct {
		op                               resources.Op
		protocol, option, cluster, error string
	}{
		{clone, "lock_dlm", "", "lab", ""},
		{clone, "lock_nolock", "", "lab", "would corrupt it"},
		{clone, "lock_dlm", "lockproto=lock_nolock", "lab", "would corrupt it"},
		{resources.Op{}, "lock_nolock", "", "", ""},
		{clone, "lock_dlm", "", "", "controld"},
		{clone, "lock_dlm", "", "other", "tunegfs2 -o locktable=other:web /dev/x"},
		{clone, "lock_dlm", "locktable=other:web", "other", ""},
	} {
		err := config{device: "/dev/x", fstype: "gfs2", options: []string{tt.option}}.locksWith(tt.op, tt.protocol, "lab:web", tt.cluster)
		if (err == nil) != (tt.error == "") || err != nil && !strings.Contains(err.Error(), tt.error) {
			t.Errorf("%+v: %v", tt, err)
		}
	}
}
