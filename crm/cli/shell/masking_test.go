package shell

import "testing"

func TestHistoryKeepsNoSecrets(t *testing.T) {
	for line, secret := range map[string]bool{
		"resource secret set db key hunter2":                              true,
		"secret set db key hunter2":                                       true,
		"resource param db set replication_passwd hunter2":                true,
		"configure primitive f stonith:fence_ipmilan params passwd=x":     true,
		`configure primitive f stonith:fence_ipmilan params "PASSWD=x y"`: true,
		"configure alert chat webhook to https://example.org/T0K3N":       true,
		"configure primitive s Filesystem options=user=a,password=x":      true,
		"resource secret get db key":                                      false,
		"resource start token-server":                                     false,
		"configure primitive f stonith:x params passwd=":                  false,
		"node attribute a set zone north":                                 false,
		"":                                                                false,
	} {
		if got := mayContainSecret(line); got != secret {
			t.Errorf("%q tells a secret: %t, want %t", line, got, secret)
		}
	}
}
