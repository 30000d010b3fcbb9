package templatecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"systole/crm/api/exit"
	"systole/crm/cli"
	"systole/crm/cli/shell"
	"systole/crm/cli/terminaltest"
	"systole/crm/config/cib"
	"systole/crm/control/forecast"
	"systole/crm/setup/template"
	"systole/crm/setup/template/form"
	"systole/crm/setup/template/lvs"
)

// person reads standard error, and types an answer whenever it ends in a question.
type person struct {
	keyboard io.Writer
	answer   func(question string) string
	seen     strings.Builder
	asked    []string
}

func (p *person) Write(text []byte) (int, error) {
	if question := string(text); strings.HasSuffix(question, ": ") {
		p.asked = append(p.asked, question)
		if _, err := io.WriteString(p.keyboard, p.answer(question)); err != nil {
			return 0, err
		}
	}
	return p.seen.Write(text)
}

// types runs a command on the person's terminal.
func (p *person) types(t *testing.T, command string) (status exit.Code, out string) {
	t.Helper()
	keyboard, terminal := terminaltest.Terminal(t)
	p.keyboard = keyboard
	var printed strings.Builder
	stdio := &cli.IO{In: terminal, Out: &printed, Err: p}
	status = crm(t, stdio, Commands(), strings.Fields(command)...)
	return status, printed.String()
}

// crm runs the shell on an empty CIB, with the given commands as its level template.
func crm(t *testing.T, stdio *cli.IO, level []*shell.Command, args ...string) exit.Code {
	t.Helper()
	file := filepath.Join(t.TempDir(), "cib.xml")
	if err := os.WriteFile(file, []byte(cib.Empty().String()), 0o600); err != nil {
		t.Fatal(err)
	}
	env := map[string]string{"CIB_file": file, "HOME": t.TempDir()}
	stdio.Env = func(name string) string { return env[name] }
	return exit.Code(shell.Run(t.Context(), shell.Tree(shell.Levels{Template: level}), stdio, args))
}

// newCall returns what a command gets, and its standard error.
func newCall(t *testing.T) (c *shell.Call, errs *strings.Builder) {
	t.Helper()
	errs = &strings.Builder{}
	keep := &shell.Command{Name: "keep", Run: func(_ context.Context, call *shell.Call) error { c = call; return nil }}
	stdio := &cli.IO{In: strings.NewReader(""), Out: io.Discard, Err: errs}
	if status := crm(t, stdio, []*shell.Command{keep}, "template", "keep"); status != exit.OK {
		t.Fatal(status, errs)
	}
	return c, errs
}

// A person is asked for what was not given, and again after a slip.
func TestTemplateAsks(t *testing.T) {
	var p person
	p.answer = func(question string) string {
		switch {
		case strings.HasPrefix(question, "webs") && !strings.Contains(p.seen.String(), "ERROR"):
			return "Web 1/192.0.2.1\n"
		case strings.HasPrefix(question, "webs"):
			return " Web1/192.0.2.1\n"
		}
		return "\n"
	}
	status, out := p.types(t, "template lvs-dr --var address=192.0.2.80")
	corrected := strings.Contains(p.seen.String(), `ERROR: webs: "Web 1" is not a valid node name`)
	if status != exit.OK || !corrected || !strings.Contains(out, `real 192.0.2.1:80 node=Web1"`) {
		t.Errorf("status %d\n%s\n%s", status, out, &p.seen)
	}
	if len(p.asked) != 7 || p.asked[0] != "interface [eth0]: " {
		t.Errorf("asked %q", p.asked)
	}
}

// Whoever leaves before the last answer has nothing written.
func TestTemplateWithoutAnswer(t *testing.T) {
	const controlD = "\x04"
	p := person{answer: func(string) string { return controlD }}
	output := filepath.Join(t.TempDir(), "site.crm")
	status, _ := p.types(t, "template lvs-dr -o "+output)
	if status != exit.NoInput || !strings.Contains(p.seen.String(), io.EOF.Error()) {
		t.Errorf("status %d\n%s", status, &p.seen)
	}
	if _, err := os.Stat(output); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("something was written: %v", err)
	}
	p.asked = nil
	if status, _ := p.types(t, "template lvs-dr --yes"); status != exit.OK || p.asked != nil {
		t.Errorf("with --yes: status %d, asked %q", status, p.asked)
	}
}

// A site that does not verify is not written, and the secrets it needs are listed.
func TestTemplateVerifies(t *testing.T) {
	c, _ := newCall(t)
	for script, want := range map[string]string{
		"configure\nfrobnicate\n":                                "frobnicate",
		"configure\nprimitive vip ocf:systole:IPaddr2\ncommit\n": "ip",
		"configure\nprimitive x ocf:systole:Nowhere\ncommit\n":   "Nowhere",
	} {
		if _, _, err := verifySite(t.Context(), c, siteOf(script)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", script, err)
		}
	}
	secrets, _, err := verifySite(t.Context(), c, siteOf("node\nattribute a set part web\nup\nconfigure\nproperty stonith-enabled=false\nprimitive d ocf:systole:Dummy params fake=\"lrm://\"\nprimitive x ocf:heartbeat:Nowhere\ncommit\n"))
	if err != nil || len(secrets) != 1 || secrets[0] != "d fake" {
		t.Errorf("secrets %q, %v", secrets, err)
	}
}

func TestPreviewWarnsOnlyOfWhatHolds(t *testing.T) {
	c, _ := newCall(t)
	_, found, err := verifySite(t.Context(), c, siteOf("configure\nprimitive d ocf:systole:Dummy\nlocation l d 1: nowhere\ncommit\n"))
	if err != nil {
		t.Fatal(err)
	}
	for _, devices := range []bool{true, false} {
		warnings := fmt.Sprint(relevantFindings(template.Cluster{HasFenceDevices: devices}, found))
		missesDevice := strings.Contains(warnings, "there is no fence device")
		if missesDevice == devices || !strings.Contains(warnings, `there is no node "nowhere"`) {
			t.Errorf("fence devices %v: %s", devices, warnings)
		}
	}
}

func siteOf(script string) template.Output {
	return template.Output{Nodes: []string{"a", "b"}, Files: []template.File{{Path: "site.crm", Text: script}}}
}

func TestClosingTextClaimsOnlyWhatWasSeen(t *testing.T) {
	site, err := lvs.Template.Render(form.Answers{}, template.Cluster{}, "2027-01-01")
	if err != nil {
		t.Fatal(err)
	}
	for status, want := range map[forecast.ConditionStatus]string{
		forecast.ConditionTrue:       "answers at 10.77.0.100 (evidence)",
		forecast.ConditionFalse:      "has not been seen to serve clients: evidence",
		forecast.ConditionUnknown:    "has not been seen to serve clients: evidence",
		forecast.ConditionNotChecked: "was not checked: evidence",
	} {
		var out strings.Builder
		c, _ := newCall(t)
		c.IO.Out = &out
		s := session{Call: c, template: lvs.Template}
		condition := forecast.Condition{Status: status, Evidence: "evidence"}
		unfinished := forecast.Condition{Status: forecast.ConditionUnknown, Evidence: "b has not answered"}
		s.printOutcome(site, forecast.Conditions{Serving: condition, Ready: unfinished}, true)
		text := out.String()
		if status == forecast.ConditionTrue && !strings.Contains(text, "a failover may not work yet: b has not answered") {
			t.Errorf("the unfinished check is missing in\n%s", text)
		}
		claims := strings.Contains(text, site.SuccessMessage)
		if !strings.Contains(text, want) || !strings.Contains(text, site.Afterwards) || claims != (status == forecast.ConditionTrue) {
			t.Errorf("%s: want %q and the instructions in\n%s", status, want, text)
		}
	}
}

func TestRefusalKeepsTheAnswers(t *testing.T) {
	c, output := newCall(t)
	s := session{Call: c, asked: []string{"name"}, choices: []form.Choice{
		{Name: "name", Value: "mail", Origin: "command line"}, {Name: "port", Value: "143", Origin: "detected"},
	}}
	s.printValues()
	s.printAnswers()
	for _, want := range []string{"name=mail  your answer\n", "next time, add: name=mail\n"} {
		if !strings.Contains(output.String(), want) {
			t.Errorf("%q lacks %q", output, want)
		}
	}
}
