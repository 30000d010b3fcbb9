package ocf

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"systole/resources"
)

// pageBlocks returns the fenced blocks of docs/reference/writing-agents.md: the agent, the commands that test it, and their
// output. It also returns a program for the agent to run, which ends by itself if a test fails to stop it.
func pageBlocks(t *testing.T) (agent, commands, output, program string) {
	t.Helper()
	if _, err := exec.LookPath("flock"); err != nil {
		t.Skip("needs flock (package util-linux)")
	}
	page, err := os.ReadFile("../../docs/reference/writing-agents.md")
	if err != nil {
		t.Fatal(err)
	}
	blocks := regexp.MustCompile("(?s)```\\w+\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	if len(blocks) != 3 {
		t.Fatalf("the page has %d fenced blocks", len(blocks))
	}
	program = filepath.Join(t.TempDir(), "mailer")
	executable(t, program, "#!/bin/sh\nsleep 60\n")
	return blocks[0][1], blocks[1][1], blocks[2][1], program
}

func executable(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
		t.Fatal(err)
	}
}

// The page's commands must print what the page shows.
func TestAgentOfThePageByHand(t *testing.T) {
	agent, commands, want, program := pageBlocks(t)
	cmd := exec.CommandContext(t.Context(), "sh", "-c", strings.ReplaceAll(commands, "/usr/local/bin/mailer", program))
	cmd.Dir = t.TempDir()
	cmd.Env = append(os.Environ(), "TMPDIR="+cmd.Dir)
	executable(t, filepath.Join(cmd.Dir, "worker"), agent)
	if got, err := cmd.CombinedOutput(); err != nil || string(got) != want {
		t.Errorf("%v:\n%s\nthe page shows\n%s", err, got, want)
	}
}

// The page's agent must work when the cluster runs it.
func TestAgentOfThePage(t *testing.T) {
	text, _, _, program := pageBlocks(t)
	c := Config{Root: t.TempDir(), RscTmp: t.TempDir()}
	executable(t, filepath.Join(c.Root, "resource.d", "local", "worker"), text)
	id := resources.AgentID{Class: resources.ClassOCF, Provider: "local", Type: "worker"}
	agent, err := c.Find(id)
	if err != nil {
		t.Fatal(err)
	}
	doc, err := agent.MetaData(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if m, err := resources.ParseMetadata(doc); err != nil || m.Parameter("program") == nil || !m.Offers("monitor") {
		t.Errorf("metadata: %+v, %v", m, err)
	}
	for _, step := range []struct {
		action  resources.Action
		program string
		code    resources.Code
		reason  string
	}{
		{resources.ActionValidateAll, "", resources.ErrConfigured, "the parameter program is required"},
		{resources.ActionMonitor, "/missing", resources.NotRunning, ""},
		{resources.ActionStart, "/missing", resources.ErrInstalled, "/missing is not installed on this node"},
		{resources.ActionStop, "/missing", resources.OK, ""},
		{resources.ActionStart, program, resources.OK, ""},
		{resources.ActionMonitor, program, resources.OK, ""},
		{resources.ActionPromote, program, resources.ErrUnimplemented, ""},
		{resources.ActionStop, program, resources.OK, ""},
		{resources.ActionMonitor, program, resources.NotRunning, ""},
	} {
		res := agent.Execute(t.Context(), resources.Op{Resource: "mailer", Agent: id, Action: step.action, Params: map[string]string{"program": step.program}})
		if res.Status != resources.StatusDone || res.Code != step.code || res.Reason != step.reason {
			t.Errorf("%s with program=%q: %+v; want status %d and reason %q", step.action, step.program, res, step.code, step.reason)
		}
	}
}
