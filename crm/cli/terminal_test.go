package cli

import (
	"context"
	"errors"
	"io"
	"testing"

	"golang.org/x/sys/unix"
	"systole/crm/cli/terminaltest"
)

func TestPassword(t *testing.T) {
	keyboard, terminal := terminaltest.Terminal(t)
	keyboard.WriteString("sesame\r\x04")
	if typed, err := ReadPassword(t.Context(), terminal); string(typed) != "sesame" || err != nil {
		t.Errorf("got %q, %v", typed, err)
	}
	if _, err := ReadPassword(t.Context(), terminal); err != io.EOF {
		t.Errorf("Ctrl-D: %v", err)
	}
	ctx, interrupt := context.WithCancel(t.Context())
	go interrupt()
	if _, err := ReadPassword(ctx, terminal); !errors.Is(err, context.Canceled) {
		t.Errorf("Ctrl-C: %v", err)
	}
	if state, err := unix.IoctlGetTermios(int(terminal.Fd()), unix.TCGETS); err != nil || state.Lflag&unix.ECHO == 0 {
		t.Errorf("the terminal shows nothing afterwards: %v", err)
	}
}
