package tools_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"systole/crm/api"
	"systole/crm/cli"
	"systole/crm/cli/tools"
)

func (statusDaemon) ConfirmFence(context.Context, string) error { return nil }

// Fence has a device whose password is sesame.
func (statusDaemon) Fence(_ context.Context, r api.FenceRequest) (api.FenceEvent, error) {
	if r.Correction != nil && r.Correction.Secrets["password"] != "sesame" {
		return api.FenceEvent{}, fmt.Errorf("%s: no login at %s", r.Correction.Device, r.Correction.Params["ip"])
	}
	return api.FenceEvent{}, nil
}

func TestStonithAdminInAPair(t *testing.T) {
	typing := func(ctx context.Context, stdio *cli.IO, args []string) int {
		stdio.In = strings.NewReader("sesame\n")
		return tools.StonithAdmin(ctx, stdio, args)
	}
	for _, c := range []struct {
		state, args, says string
		code              int
	}{
		{"alone", "--confirm b", "Connect b to the network before you switch it on", 0},
		{"waiting", "-B b -o ip=bmc --secret-option password", "still has the old value of ip, password", 0},
		{"waiting", "-F b -o ip=bmc --device pdu", "pdu: no login at bmc", 1},
		{"waiting", "-B b -o password=sesame", "use --secret-option password", 64},
		{"waiting", "-B b --secret-option password=sesame", "only the name", 64},
		{"waiting", "-B b --device pdu", "needs --option", 64},
		{"together", "-B b -o ip=bmc", "only while a pair waits", 0},
	} {
		code, out := askDaemon(t, api.Status{Node: "a", Pair: &api.PairStatus{Peer: "b", State: c.state}}, typing, c.args)
		if code != c.code || !strings.Contains(out, c.says) || strings.Contains(out, "sesame") {
			t.Errorf("%+v: status %d\n%s", c, code, out)
		}
	}
}
