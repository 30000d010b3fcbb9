package vrrp

import (
	"bytes"
	"encoding/hex"
	"net/netip"
	"reflect"
	"strings"
	"testing"
)

// samples were sent by keepalived 2.2.7 with priority 110, except the last, which is the one before with the checksum of RFC 9568.
var samples = []struct{ from, settings, packet string }{
	{"192.0.2.1", "version=2 password=123456789", "21336e0201011adec000020ac000020b3132333435363738"},
	{"192.0.2.1", "version=2 router_id=55 interval=2 addresses=192.0.2.15", "21376e010002aeb5c000020f0000000000000000"},
	{"fe80::1", "router_id=53 addresses=fe80::10", "31356e01006463b5fe800000000000000000000000000010"},
	{"192.0.2.1", "router_id=52 interval=750ms addresses=192.0.2.12", "31346e01004bfbe1c000020c"},
	{"192.0.2.1", "router_id=52 interval=750ms addresses=192.0.2.12 pseudo_header=false", "31346e01004b9e72c000020c"},
}

func TestPacketsAreThoseOfKeepalived(t *testing.T) {
	for _, s := range samples {
		c, from := configured(t, strings.Fields(s.settings+" priority=110")...), netip.MustParseAddr(s.from)
		want, _ := hex.DecodeString(s.packet)
		if got := c.marshal(from, c.peers[0]); !bytes.Equal(got, want) {
			t.Errorf("%s: wrote %x, want %x", s.settings, got, want)
		}
		if got, err := parse(want, from, c.peers[0]); err != nil || !reflect.DeepEqual(got, c.advert) {
			t.Errorf("%s: read %+v, %v; want %+v", s.settings, got, err, c.advert)
		}
		for i := range want {
			broken := bytes.Clone(want)
			broken[i] ^= 4
			for _, b := range [][]byte{broken, want[:i]} {
				if got, err := parse(b, from, c.peers[0]); err == nil {
					t.Errorf("%x is read as %+v", b, got)
				}
			}
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, s := range samples {
		b, _ := hex.DecodeString(s.packet)
		f.Add(b, strings.Contains(s.from, ":"), false)
	}
	f.Fuzz(func(t *testing.T, b []byte, v6, repair bool) {
		from, to := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("224.0.0.18")
		if v6 {
			from, to = netip.MustParseAddr("fe80::1"), netip.MustParseAddr("ff02::12")
		}
		if repair && len(b) >= headerSize { // else few inputs would get past the checksum
			b = bytes.Clone(b)
			b[6], b[7] = 0, 0
			sum := checksum(b, v6, from, to)
			b[6], b[7] = byte(sum>>8), byte(sum)
		}
		a, err := parse(b, from, to)
		if err != nil {
			return
		}
		if again, err := parse(a.marshal(from, to), from, to); err != nil || !reflect.DeepEqual(again, a) {
			t.Errorf("%x is %+v, and written and read again %+v, %v", b, a, again, err)
		}
	})
}
