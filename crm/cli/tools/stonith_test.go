package tools

import (
	"bufio"
	"bytes"
	"fmt"
	"strings"
	"testing"

	"systole/crm/cli"
	"systole/crm/cli/terminaltest"
)

func TestConfirmAnswersOnlyPeople(t *testing.T) {
	s := newStory(t)
	s.serve()
	if code, out, errs := s.call(StonithAdmin, "--confirm a"); code != 0 || out+errs != "" {
		t.Errorf("without a terminal: exit %d, %q, %q", code, out, errs)
	}

	screen, terminal := terminaltest.Terminal(t)
	var out bytes.Buffer
	code := StonithAdmin(t.Context(), &cli.IO{Out: &out, Err: terminal, Env: func(name string) string { return s.env[name] }}, []string{"--confirm", "a"})
	fmt.Fprintln(terminal) // so that there is a line to read in any case
	if output, _ := bufio.NewReader(screen).ReadString('\n'); code != 0 || out.Len() > 0 || !strings.Contains(output, "Node a is now recorded as powered off.") {
		t.Errorf("on a terminal: exit %d, %q, %q", code, &out, output)
	}
}
