package pair

import "testing"

func TestSilenceOfANIC(t *testing.T) {
	for name, c := range map[string]struct {
		peer, thirdHost Answer
		theirs          PeersView
		want            Silence
	}{
		"off the network":                  {Unanswered, Unanswered, PeersView{ThirdHost: Answered}, CutOff},
		"only the router is silent":        {Answered, Unanswered, PeersView{ThirdHost: Answered}, Heard},
		"the peer is off it":               {Unanswered, Answered, PeersView{ThirdHost: Unanswered}, Heard},
		"only a router is heard so far":    {Unanswered, Answered, PeersView{Holds: true, ThirdHost: Answered}, Unproven},
		"the switch is dead":               {Unanswered, Unanswered, PeersView{ThirdHost: Unanswered}, Heard},
		"the peer gives no answer":         {Unanswered, Unanswered, PeersView{}, Heard},
		"only the peer has a router":       {Unanswered, Unasked, PeersView{ThirdHost: Answered}, Heard},
		"a port that does not forward yet": {Unanswered, Unasked, PeersView{Holds: true}, Unproven},
		"nobody to listen for":             {Unasked, Unasked, PeersView{Holds: true}, Heard},
	} {
		if got := Unproven.Next(c.peer, c.thirdHost, c.theirs); got != c.want {
			t.Errorf("%s: verdict %d, want %d", name, got, c.want)
		}
	}
	if got := Heard.Next(Unanswered, Unasked, PeersView{Holds: true}); got != Heard {
		t.Errorf("a NIC that was never down has the verdict %d, although the peer's may be the dead one", got)
	}
}
