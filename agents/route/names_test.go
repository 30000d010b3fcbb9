package route

import "testing"

func FuzzParseTables(f *testing.F) {
	f.Add("# reserved\n255\tlocal\n7")
	f.Fuzz(func(t *testing.T, before string) {
		got := parseTables(before + "\n0x10 uplink # second ISP\n#9 uplink\n")
		if got["uplink"] != 16 {
			t.Errorf("after %q: %v", before, got)
		}
	})
}
