package process

import "testing"

func TestComplaintOfAProgramThatWasKilled(t *testing.T) {
	for _, c := range []struct {
		exit Exit
		want string
	}{
		{Exit{Code: 1}, "it printed no message"},
		{Exit{Code: -1, Killed: true}, "it did not finish in time"},
		{Exit{Code: -1, Killed: true, Stderr: []byte("waiting for the lock\n")}, "waiting for the lock"},
	} {
		if got := c.exit.Complaint(); got != c.want {
			t.Errorf("%+v: got %q, want %q", c.exit, got, c.want)
		}
	}
}
