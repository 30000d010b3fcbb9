package api

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
)

func TestOnlyANewMachineIsSentToInit(t *testing.T) {
	dir := t.TempDir()
	if got := howToStart(dir); !strings.Contains(got, "crm cluster init") {
		t.Errorf("without a cluster: %s", got)
	}
	if err := os.WriteFile(dir+"/identity", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if got := howToStart(dir); strings.Contains(got, "crm cluster init") {
		t.Errorf("on a member: %s", got)
	}
}

func TestRootCause(t *testing.T) {
	for want, err := range map[string]error{
		"no route to host":        &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("connect", syscall.EHOSTUNREACH)},
		"timed out":               context.DeadlineExceeded,
		"to a: wrong certificate": errors.New("wrong certificate"),
	} {
		if got := RootCause(fmt.Errorf("to a: %w", err)).Error(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
