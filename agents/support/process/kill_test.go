package process

import (
	"errors"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"systole/resources"
)

func TestKillEndsWhatAnOperationHasLeft(t *testing.T) {
	owner := "TestKill" + strconv.Itoa(syscall.Getpid()) + "/"
	mine, other := resources.WithMark(t.Context(), owner+"a"), resources.WithMark(t.Context(), owner+"ab")
	// A script that puts its service in the background, as most do.
	exit, err := Run(mine, Command{Path: "/bin/sh", Args: []string{"-c", "sleep 60 >/dev/null 2>&1 & echo $!"}})
	if err != nil {
		t.Fatal(err)
	}
	left, _ := strconv.Atoi(strings.TrimSpace(string(exit.Stdout)))
	spawned, err := Spawn(mine, self(t, "deaf"))
	stays, err2 := Spawn(other, self(t, "deaf"))
	if err := errors.Join(err, err2); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		for _, pid := range []int{left, spawned, stays} {
			syscall.Kill(pid, syscall.SIGKILL)
		}
	})
	if err := Kill(mine); err != nil || alive(left) || alive(spawned) {
		t.Errorf("%v; what the script left lives: %t, the daemon: %t", err, alive(left), alive(spawned))
	}
	if !alive(stays) {
		t.Error("another resource's process was killed")
	}
	if err := Kill(t.Context()); err == nil {
		t.Error("without a mark there is nothing that may be killed")
	}
}
