package shell

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"systole/crm/cli"
	"systole/crm/cli/ra"
)

// sparse has objects without any of the elements that they may lack.
const sparse = `<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config/>
<nodes><node id="1" uname="a"/><node id="2" uname="b"/></nodes><resources>
<primitive id="p" class="ocf" provider="systole" type="Dummy"/><primitive id="q" class="ocf" provider="systole" type="Dummy"/>
<group id="g"><primitive id="m" class="ocf" provider="systole" type="Dummy"/></group>
<clone id="k"><meta_attributes id="km"><nvpair id="kp" name="promotable" value="true"/></meta_attributes><primitive id="s" class="ocf" provider="systole" type="Stateful"/></clone>
<template id="tp" class="ocf" provider="systole" type="Dummy"/><primitive id="d" template="tp"/><bundle id="u"><podman image="i"/></bundle>
</resources><constraints/></configuration></cib>`

// onFile runs a command on a file. It returns the status, what was printed, and the file.
func onFile(t *testing.T, file, command string) (code int, output, doc string) {
	t.Helper()
	var out bytes.Buffer
	env := map[string]string{"CIB_file": file, "CIB_shadow_dir": filepath.Dir(file), "HOME": filepath.Dir(file)}
	stdio := &cli.IO{In: strings.NewReader(""), Out: &out, Err: &out, Agents: ra.Open, Env: func(name string) string { return env[name] }}
	defer func() {
		if p := recover(); p != nil {
			t.Errorf("crm %s panics: %v", command, p)
		}
	}()
	code = Run(t.Context(), tree(), stdio, strings.Fields(command))
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return code, out.String(), string(text)
}

func fileOf(t *testing.T, doc string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "cib.xml")
	if err := os.WriteFile(file, []byte(doc), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// uses are commands with all the words that they take; @ stands for a resource.
var uses = []string{
	"resource start @", "resource stop @", "resource promote k", "resource demote k", "resource manage @", "resource unmanage @", "resource maintenance @ on",
	"resource move @ b force", "resource ban @ b", "resource clear @ b", "resource meta @ set priority 1", "resource meta @ delete priority",
	"resource param @ set fake 1", "resource utilization p set cpu 1", "resource trace @ start 0 /tmp", "resource untrace @ start 0", "maintenance on @", "maintenance off @",
	"node standby a", "node online a", "node maintenance a", "node ready a", "node attribute a set x 1", "node utilization a set x 1", "lvs drain a", "lvs weight a 3",
	"configure default-timeouts p d", "configure monitor p 5s", "configure modgroup g add p after m", "configure property stonith-enabled=false",
	"configure primitive n ocf:systole:Dummy", "configure location l @ 1: a", "configure tag t @", "configure erase", "configure erase nodes",
	"configure upgrade force", "configure schema pacemaker-3.8", "configure commit force replace",
}

// readings change nothing, or cannot be repeated.
var readings = []string{
	"status", "verify scores", "explain @ a", "analyze failures", "simulate", "resource status @", "resource locate", "resource constraints @", "resource operations @ a",
	"resource scores", "resource cleanup @ a", "resource refresh @ a", "resource failcount @ show a", "resource meta @ show x", "node show", "node server", "node delete a",
	"node fence a", "node status-attr a show x", "configure show @", "configure show xml", "configure verify", "configure simulate", "configure diff", "configure get-property -t x",
	"configure delete @", "configure rename @ z", "configure set @.x 1", "configure set @.start.timeout 1", "configure modgroup @ remove m", "configure default-timeouts @",
	"configure filter cat", "configure filter cat xml", "cib cibstatus show", "site ticket show t", "lvs nodes", "options show all", "ra providers Dummy ocf", "ls node",
}

func TestSecondRunChangesNothing(t *testing.T) {
	for _, use := range uses {
		command, file := strings.ReplaceAll(use, "@", "g"), fileOf(t, sparse)
		first, output, once := onFile(t, file, command)
		if second, outputAgain, twice := onFile(t, file, command); first != 0 || second != 0 || once != twice {
			t.Errorf("crm %s: status %d, then %d; the same CIB: %t\n%s%s", command, first, second, once == twice, output, outputAgain)
		}
	}
}

func TestStrayWordsAreNoticed(t *testing.T) {
	open := regexp.MustCompile(`^(status|simulate|node server|configure (primitive|property|tag|diff))`)
	for _, use := range append(uses[:len(uses):len(uses)], readings...) {
		if open.MatchString(use) {
			continue // another program judges the words, or any word is a name
		}
		command := strings.ReplaceAll(use, "@", "g") + " stray"
		code, output, doc := onFile(t, fileOf(t, sparse), command)
		warned := slices.Contains(readings, use) && strings.Contains(output, `ignoring unexpected argument "stray"`)
		noticed := code == 64 || code == 105 || warned
		if !noticed || doc != sparse {
			t.Errorf("crm %s: status %d; the same CIB: %t\n%s", command, code, doc == sparse, output)
		}
	}
}

func TestAbsentElements(t *testing.T) {
	const root = `<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0">`
	for doc, ids := range map[string]string{sparse: "p g s d u tp", root + "<configuration/></cib>": "p", root + "</cib>": "p"} {
		for _, use := range append(uses[:len(uses):len(uses)], readings...) {
			for _, id := range strings.Fields(ids) {
				command := strings.ReplaceAll(use, "@", id)
				onFile(t, fileOf(t, doc), command)
				if onFile(t, fileOf(t, doc), command+" -o json"); command == use {
					break
				}
			}
		}
	}
}

// Each word in the table gets its advice, and none hides a command or an option that is there.
func TestSubstitutes(t *testing.T) {
	file := fileOf(t, sparse)
	for _, s := range crmshOnly {
		for word := range strings.FieldsSeq(s.words) {
			if code, output, _ := onFile(t, file, s.after+" "+word+" x"); code != 64 || !strings.Contains(output, stripBackticks(s.advice)) {
				t.Errorf("crm %s %s: status %d\n%s", s.after, word, code, output)
			}
		}
	}
}
