package inspect

import (
	"fmt"
	"strings"
	"testing"
)

func TestDataOfAnotherRelease(t *testing.T) {
	for recorded, want := range map[string]string{
		"10.11.3-MariaDB\x00": "<nil>", "": "<nil>", "10.5.29-MariaDB": "mariadb-upgrade", "11.8.3-MariaDB": "may damage",
	} {
		if got := (inspector{}).compareReleases(recorded, "10.11.14-MariaDB-0+deb12u2"); !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("%q: got %v, want %q", recorded, got, want)
		}
	}
}
