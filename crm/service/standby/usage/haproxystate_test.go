package usage

import (
	"slices"
	"strings"
	"testing"
)

const serversState = `1
# be_id be_name srv_id srv_name srv_addr srv_op_state srv_admin_state srv_uweight
3 shop 1 dead 127.0.0.1 0 0 1
3 shop 2 disabled 127.0.0.1 0 1 1
3 shop 3 unresolved - 0 32 1
4 blog 1 drained 127.0.0.1 2 8 1
`

func TestOnlyTheOwnerDisablesAServer(t *testing.T) {
	if got := parseServersState(strings.NewReader(serversState)); !slices.Equal(got, []string{"blog/drained", "shop/disabled"}) {
		t.Errorf("got %q", got)
	}
	text := "global\n stats socket /run/admin.sock level admin\n stats socket ipv4@127.0.0.1:9999\n stats socket unix@/run/b.sock\n"
	if got := parseHAProxy(text, nil).sockets; !slices.Equal(got, []string{"/run/admin.sock", "/run/b.sock"}) {
		t.Errorf("the sockets are %q", got)
	}
}

func FuzzParseServersState(f *testing.F) {
	f.Add(serversState)
	f.Fuzz(func(t *testing.T, text string) {
		if got := parseServersState(strings.NewReader(text)); len(got) > strings.Count(text, "\n")+1 {
			t.Errorf("%q gives %q", text, got)
		}
	})
}
