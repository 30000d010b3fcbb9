package shell

import "testing"

func TestOnlyYesIsConsent(t *testing.T) {
	for answer, declined := range map[string]bool{"y": false, "yes": false, " Yes\n": false, "": true, "n": true, "yes?": true} {
		sh := &Shell{isInteractive: true, prompter: func(string) (string, error) { return answer, nil }}
		if got := sh.Declines("Continue (y/n)? "); got != declined {
			t.Errorf("%q: declined is %t", answer, got)
		}
	}
}
