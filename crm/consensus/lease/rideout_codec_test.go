package lease

import (
	"bytes"
	"slices"
	"testing"
	"time"
)

// An earlier release reads the plain message, and then an answer to somebody else.
func TestRideOutFollowsItsMessage(t *testing.T) {
	rideOut := RideOut{Supported: true, Span: 6 * time.Second, Quick: 1<<64 - 1}
	for m, plain := range map[Message]Message{
		Beat{Node: "a", Record: Record{RideOut: rideOut}}:                  Beat{Node: "a"},
		Beat{Node: "a", Record: Record{RideOut: RideOut{Supported: true}}}: Beat{Node: "a"},
		Grant{DC: "b", KnowsRideOut: true}:                                 Grant{DC: "b"},
	} {
		got, err := Decode(Encode(m))
		if err != nil || !slices.Equal(got, []Message{m}) || !bytes.HasPrefix(Encode(m), append(Encode(plain), kindRenewed, 0, 0)) {
			t.Errorf("%+v is %x, and read as %+v, %v", m, Encode(m), got, err)
		}
	}
}
