package systemd

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"systole/integration/namespaces/netlab"
)

// driven is a container as a drive.Machine. Its scripts run in sh, as they do on the lab's kernels.
type driven struct {
	*machine
	t *testing.T
}

func (m driven) String() string { return m.name }
func (m driven) PullCable()     { must(m.t, m.node.Cut(netlab.Both)) }
func (m driven) Reconnect()     { must(m.t, m.node.Reconnect()) }
func (m driven) PowerCut()      { m.switchOff() }
func (m driven) Boot(ctx context.Context) error {
	if err := m.switchOn(); err != nil {
		return err
	}
	until(m.t, m, "systemctl is-active multi-user.target")
	return ctx.Err()
}

func (m driven) Shell(ctx context.Context, script string) (string, error) {
	return m.machine.Shell(ctx, inSh(script))
}

func (m driven) Await(ctx context.Context, script string, within time.Duration) error {
	const loop = `until said=$(%s 2>&1); do ((SECONDS < %.0f)) || { echo "$said"; exit 1; }; sleep 0.2; done`
	ctx, cancel := context.WithTimeout(ctx, within+waitTimeout) // for the last attempt
	defer cancel()
	_, err := m.machine.Shell(ctx, fmt.Sprintf(loop, inSh(script), within.Seconds()))
	return err
}

func inSh(script string) string { return "sh -c '" + strings.ReplaceAll(script, "'", `'\''`) + "'" }
