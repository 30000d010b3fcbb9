package tools

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
	"systole/crm/cli"
)

func TestConfirmAnswersOnlyPeople(t *testing.T) {
	s := newStory(t)
	s.serve()
	if code, out, errs := s.call(StonithAdmin, "--confirm a"); code != 0 || out+errs != "" {
		t.Errorf("without a terminal: exit %d, %q, %q", code, out, errs)
	}

	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skip("this machine has no terminals: ", err)
	}
	defer screen.Close()
	number, err := unix.IoctlGetInt(int(screen.Fd()), unix.TIOCGPTN)
	if err := errors.Join(err, unix.IoctlSetPointerInt(int(screen.Fd()), unix.TIOCSPTLCK, 0)); err != nil {
		t.Fatal(err)
	}
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer terminal.Close()
	var out bytes.Buffer
	code := StonithAdmin(t.Context(), &cli.IO{Out: &out, Err: terminal, Env: func(name string) string { return s.env[name] }}, []string{"--confirm", "a"})
	fmt.Fprintln(terminal) // so that there is a line to read in any case
	if said, _ := bufio.NewReader(screen).ReadString('\n'); code != 0 || out.Len() > 0 || !strings.Contains(said, "Node a is now recorded as powered off.") {
		t.Errorf("on a terminal: exit %d, %q, %q", code, &out, said)
	}
}
