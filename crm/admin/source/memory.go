package source

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"systole/crm/api/exit"
)

// memoryPerByte is how many bytes of memory a tool needs for each byte of XML, as measured with crm_verify.
const memoryPerByte = 20

// checkMemory returns an error if parsing size bytes would exceed this process's limit (ulimit -v). Otherwise the Go
// runtime would abort without naming the cause.
func checkMemory(size int) error {
	var limit unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_AS, &limit) != nil || limit.Cur == unix.RLIM_INFINITY {
		return nil
	}
	var pages uint64
	statm, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return nil // the usage is unknown, so try anyway
	}
	if _, err := fmt.Sscan(string(statm), &pages); err != nil {
		return nil
	}
	return checkFits(uint64(size), pages*uint64(os.Getpagesize()), limit.Cur)
}

func checkFits(size, used, limit uint64) error {
	need := size * memoryPerByte
	if used+need <= limit {
		return nil
	}
	return exit.Errorf(exit.OSErr, "reading this %d MiB document needs about %d MiB of memory, which exceeds this process's limit; raise ulimit -v by %d MiB",
		size>>20, need>>20, (used+need-limit)>>20+1)
}
