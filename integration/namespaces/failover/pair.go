package failover

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

// This file has what all pairs are measured with: the same faults, and the same fence device.

// machines are the steps that differ between the cluster managers.
type machines struct {
	boot, shutDown step
	// alone waits until a machine has dealt with the loss of its peer.
	alone step
}

// ofAPair returns the faults of two machines. A reboot is measured until the machine is back, and the death of the idle
// machine until the active one has dealt with it.
func (s *site) ofAPair(m machines) []cause {
	onOther := func(do step) step {
		return func(ctx context.Context, n *netlab.Node) error { return do(ctx, nscluster.Other(s.nodes, n)) }
	}
	settle := func(ctx context.Context, _ *netlab.Node) error { return s.settled(ctx) }
	reboot := inTurn(m.shutDown, onOther(m.alone), m.boot, settle)
	return []cause{
		{"power loss, active", nil, cut, inTurn(onOther(m.alone), m.boot), true},
		{"power loss, idle", nil, inTurn(onOther(cut), m.alone), onOther(m.boot), false},
		{"orderly reboot, active", nil, reboot, nothing, true},
		{"orderly reboot, idle", nil, onOther(reboot), nothing, false},
	}
}

func inTurn(steps ...step) step {
	return func(ctx context.Context, n *netlab.Node) error {
		for _, do := range steps {
			if err := do(ctx, n); err != nil {
				return err
			}
		}
		return nil
	}
}

// The stand-in for a fence device reports success after deviceTakes. It switches nothing: the trial has cut the power already.
// It answers a question for the status at once, with "off" also for a running node. Only under this name is that tolerated.
const (
	deviceAgent = "fence_dummy"
	deviceTakes = 500 * time.Millisecond
)

const deviceScript = `#!/bin/sh
while IFS='=' read -r name value; do
	[ "$name" != action ] || action=$value
done
case $action in
metadata) echo '<resource-agent name="%s" shortdesc="A stand-in for a fence device"><parameters>
<parameter name="action"><content type="string"/></parameter><parameter name="plug"><content type="string"/></parameter>
</parameters><actions><action name="reboot"/><action name="off"/><action name="on"/><action name="status"/>
<action name="monitor"/><action name="metadata"/></actions>
</resource-agent>' ;;
reboot | off) sleep %g ;;
status) [ -e '%s' ] || exit 2 ;;
esac
`

// installDevice shows the stand-in in /usr/sbin to the nodes that boot from now on. The mount ends with the lab.
func installDevice(dir string, mark crashMark) error {
	script := fmt.Appendf(nil, deviceScript, deviceAgent, deviceTakes.Seconds(), mark)
	if err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, deviceAgent), script, 0o755)); err != nil {
		return err
	}
	if err := syscall.Mount("overlay", "/usr/sbin", "overlay", syscall.MS_RDONLY, "lowerdir="+dir+":/usr/sbin"); err != nil {
		return fmt.Errorf("add %s to /usr/sbin: %w", deviceAgent, err)
	}
	return nil
}
