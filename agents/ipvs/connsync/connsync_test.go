package connsync

import (
	"net/netip"
	"runtime"
	"testing"

	"systole/agents/internal/nstest"
	"systole/agents/ipvs/table"
)

// The first thread must never enter the far namespace, because /proc/self follows it.
func init() { runtime.LockOSThread() }

func TestOnlyTheSendersProbeWithAnAcceptedIDCounts(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	wire := nstest.NewWire(t)
	for i, row := range []struct {
		name, group, sender string
		id                  int
		want                bool
	}{
		{"IPv4", "224.0.0.81", "a", 7, true},
		{"IPv6", "ff02::81", "a", 7, true},
		{"ID 0 accepts all", "224.0.0.81", "a", 0, true},
		{"another ID", "224.0.0.81", "a", 8, false},
		{"another director", "224.0.0.81", "c", 7, false},
	} {
		open := func(device string, id int) *Socket {
			s, err := Open(table.Daemon{Interface: device, ID: id, Group: netip.MustParseAddr(row.group), Port: 8848 + uint16(i)})
			if err != nil {
				t.Error(err)
				return nil
			}
			t.Cleanup(func() { s.Close() })
			return s
		}
		var far *Socket
		wire.Do(t, func() { far = open(wire.Far, 7) })
		near := open(wire.Near, row.id)
		if far == nil || near == nil {
			return
		}
		go far.Send(row.sender)
		if got := near.Receives("a"); got != row.want {
			t.Errorf("%s: received is %v", row.name, got)
		}
	}
}
