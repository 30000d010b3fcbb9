package sim

import "testing"

// TestFarm tells the stories of a pair with auxiliaries.
func TestFarm(t *testing.T) {
	restored := restore{dc: activeOne, restored: idleOne, taken: whileAlone, peerAlone: true, peerOff: true, confirmed: true}
	for name, o := range map[string]Options{
		"all off and a shutdown": {auxiliaries: 2, mode: &mode{}, story: auxiliariesOff(2, true, shutdown, true)},
		"all dead and a crash":   {auxiliaries: 4, mode: withFencing, story: auxiliariesOff(4, false, crash, true)},
		"all dead at the start":  {auxiliaries: 3, mode: withFencing, story: auxiliariesOff(3, false, coldStart, true)},
		"the DC crashes":         {auxiliaries: 2, mode: withFencing, story: auxiliariesOff(1, false, crash, true)},
		"its peer crashes":       {auxiliaries: 1, mode: &mode{}, story: auxiliariesOff(0, false, crash, false)},
		"the DC shuts down":      {auxiliaries: 1, mode: withAddresses, story: auxiliariesOff(0, true, shutdown, true)},
		"the two part":           {auxiliaries: 2, mode: withAddresses, story: pairPartsUnderDirector},
		"a takeover":             {auxiliaries: 2, mode: withEverything, story: lostCarrier(activeOne, activeOne)},
		"cut from the DC":        {auxiliaries: 2, mode: withFencing, story: directorCut(true)},
		"cut for good":           {auxiliaries: 2, mode: withFencing, story: directorLosesDC},
		"cut without fencing":    {auxiliaries: 2, mode: &mode{}, story: directorCut(true)},
		"a replaced director":    {auxiliaries: 2, mode: withFencing, story: replacedDirectorReturns},
		"an old log":             {auxiliaries: 2, mode: withFencing, story: oldLogBesideDirector},
		"a lone boot":            {auxiliaries: 1, mode: withFencing, story: loneBoot},
		"the votes return":       {auxiliaries: 2, mode: withFencing, story: votesReturn},
		"an old proof":           {auxiliaries: 1, mode: withFencing, story: trueConfirmation(activeOne, soundNetwork)},
		"a restored disk":        {auxiliaries: 1, mode: &mode{}, story: restored.play},
	} {
		o.Nodes = 2
		playBothWays(t, name, o)
	}
}
