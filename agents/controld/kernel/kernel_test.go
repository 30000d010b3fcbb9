package kernel

import (
	"bytes"
	"encoding/binary"
	"net/netip"
	"testing"
)

var texts = []struct {
	parse func(string) (Space, Wait, bool)
	text  string
	space Space
	wait  Wait
	ours  bool
}{
	{parseEvent, "online@/kernel/dlm/web\x00ACTION=online\x00SUBSYSTEM=dlm\x00LOCKSPACE=web\x00SEQNUM=9\x00", "web", Mount, true},
	{parseEvent, "ACTION=offline\x00SUBSYSTEM=dlm\x00LOCKSPACE=web\x00", "web", Unmount, true},
	{parseEvent, "ACTION=remove\x00SUBSYSTEM=dlm\x00LOCKSPACE=web\x00", "web", Nothing, true},
	{parseEvent, "ACTION=offline\x00SUBSYSTEM=gfs2\x00LOCKTABLE=lab:web\x00", "", Nothing, true},
	{parseEvent, "ACTION=offline\x00SUBSYSTEM=cpu\x00", "", Nothing, false},
	{parseLog, "6,301,8120000,-;dlm: web: joining the lockspace group...\n", "web", Mount, true},
	{parseLog, "6,302,8130000,-,caller=T9;dlm: web: leaving the lockspace group...\n", "web", Unmount, true},
	{parseLog, "6,303,8140000,-;dlm: web: group event done 0\n", "web", Nothing, true},
	{parseLog, "14,304,8150000,-;dlm: web: leaving the lockspace group...\n", "", Nothing, false}, // a program wrote it
}

func TestParse(t *testing.T) {
	for _, tt := range texts {
		if space, wait, ours := tt.parse(tt.text); space != tt.space || wait != tt.wait || ours != tt.ours {
			t.Errorf("%q: %q, %d, %v", tt.text, space, wait, ours)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, tt := range texts {
		f.Add(tt.text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, parse := range []func(string) (Space, Wait, bool){parseEvent, parseLog} {
			if _, wait, ours := parse(text); wait != Nothing && !ours {
				t.Errorf("%q is not ours, and something waits", text)
			}
		}
	})
}

func TestLayouts(t *testing.T) {
	if size := binary.Size(Request{}); size != requestSize {
		t.Errorf("a request has %d bytes", size)
	}
	for text, at := range map[string]int{"10.77.0.11": 4, "fd77::11": 8} {
		if addr := netip.MustParseAddr(text); bytes.Index(sockaddr(addr), addr.AsSlice()) != at {
			t.Errorf("%s: %x", addr, sockaddr(addr))
		}
	}
}
