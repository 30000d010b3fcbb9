package space

import (
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestShortage(t *testing.T) {
	for fs, want := range map[unix.Statfs_t]string{
		{}: "",
		{Bsize: 4096, Blocks: 1000, Bfree: 110, Bavail: 110}:                       "",
		{Bsize: 4096, Blocks: 1000, Bfree: 110, Bavail: 60}:                        "is full",
		{Bsize: 1 << 20, Blocks: 1000, Bfree: 110, Bavail: 60}:                     "90% full",
		{Bsize: 4096, Blocks: 1000, Bfree: 900, Bavail: 900, Files: 100}:           "no free inodes",
		{Bsize: 4096, Blocks: 1000, Bfree: 990, Bavail: 60}:                        "",
		{Bsize: 1 << 30, Blocks: 1000, Bfree: 60, Bavail: 60}:                      "",
		{Bsize: 4096, Blocks: 1000, Bfree: 900, Bavail: 900, Files: 100, Ffree: 9}: "inodes",
	} {
		if got := shortage(fs); !strings.Contains(string(got), want) || (got == "") != (want == "") {
			t.Errorf("%+v: got %q, want %q", fs, got, want)
		}
	}
}
