package drbd

import (
	"strings"
	"testing"

	"systole/resources"
)

func TestOnlyAStrangerIsUndone(t *testing.T) {
	const (
		refused   = "<3>[46.2] drbd r0: Authentication of peer failed\n<6>[46.2] drbd r0: conn( Disconnecting -> StandAlone )\n"
		connected = "<6>[50.0] drbd r0: conn( StandAlone -> Unconnected )\n"
		ended     = "<6>[60.0] drbd r0: conn( Disconnecting -> StandAlone )\n"
	)
	for log, wantConnect := range map[string]bool{
		refused: true,
		strings.ReplaceAll(refused, "r0:", "r0 b:"):                         true,
		connected + refused:                                                 true,
		refused + connected + ended:                                         false,
		strings.ReplaceAll(refused, "r0:", "r01:"):                          false,
		strings.Replace(refused, "failed", "failed, trying again.", 1):      false,
		"<1>[9.0] block drbd0: Split-Brain detected but unresolved" + ended: false,
		"": false,
	} {
		f := newFake(t, with("connection:Connected", "connection:StandAlone"))
		f.agent.cfg.KernelLog = func() string { return log }
		f.execute(resources.ActionMonitor, nil)
		if got := strings.Contains(f.calls(), "drbdadm connect r0"); got != wantConnect {
			t.Errorf("after\n%sit connects: %v", log, got)
		}
	}
}
