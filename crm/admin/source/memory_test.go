package source

import "testing"

func TestMemory(t *testing.T) {
	const mib = 1 << 20
	for _, tt := range []struct {
		size, used, limit uint64
		want              string
	}{
		{38 * mib, 1200 * mib, 2000 * mib, ""},
		{38 * mib, 1200 * mib, 1500 * mib, "reading this 38 MiB document needs about 760 MiB of memory, which exceeds this process's limit; raise ulimit -v by 461 MiB"},
		{10, 1600 * mib, 1500 * mib, "reading this 0 MiB document needs about 0 MiB of memory, which exceeds this process's limit; raise ulimit -v by 101 MiB"},
	} {
		got := ""
		if err := checkFits(tt.size, tt.used, tt.limit); err != nil {
			got = err.Error()
		}
		if got != tt.want {
			t.Errorf("%d bytes, %d used of %d: %q, want %q", tt.size, tt.used, tt.limit, got, tt.want)
		}
	}
}
