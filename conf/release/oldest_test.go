package release

import (
	"strings"
	"testing"
)

func TestWhichReleasesAreTooOld(t *testing.T) {
	for version, want := range map[string]bool{
		Oldest(): false, Version(): false, Oldest() + "-2": false, "1.40.0": false, "2.0.0~rc1": false,
		"1.4.0": true, "1.4.99": true, "0.9.0": true, "": true, "devel": true, "v0.0.0-20260101-fe024cc": true,
	} {
		if got := IsTooOld(version); got != want {
			t.Errorf("IsTooOld(%q) = %v", version, got)
		}
	}
}

func FuzzCheckPeer(f *testing.F) {
	f.Add("1.3.0")
	f.Add("99999999999999999999.0.0")
	f.Fuzz(func(t *testing.T, version string) {
		err := CheckPeer("b", version)
		if (err != nil) != IsTooOld(version) || err != nil && !strings.Contains(err.Error(), "to "+Oldest()+" first") {
			t.Errorf("%q: %v", version, err)
		}
	})
}
