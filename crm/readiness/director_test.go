package readiness

import (
	"slices"
	"testing"
)

// A director that has been started, but never demoted, has the role Started.
func TestBackupDirectorIsChecked(t *testing.T) {
	c := running(t, "primitive p ocf:systole:ipvs\nclone all p meta promotable=true\nlocation first all role=Promoted inf: a", "")
	tasks := c.Tasks("b")
	if !slices.ContainsFunc(tasks, func(d Task) bool { return d.Check == Validation && d.Runs && d.Peer == "a" }) {
		t.Errorf("b does not check what the promotion needs: %+v", tasks)
	}
}
