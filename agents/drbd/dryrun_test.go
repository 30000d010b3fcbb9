package drbd

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
)

// This file passes command lines through the real "drbdadm --dry-run", which needs neither root nor DRBD's kernel
// module. The fake accepts any arguments, so every test with a fake ends with this check.

const realDrbdadm = "/usr/sbin/drbdadm"

// layouts are the ways to write the disks of a resource. Some commands refuse a resource that has volumes.
var layouts = map[string]string{
	"no volume":   "device /dev/drbd7; disk /dev/null; meta-disk internal;",
	"one volume":  "volume 0 { device /dev/drbd7; disk /dev/null; meta-disk internal; }",
	"two volumes": "volume 0 { device /dev/drbd7; disk /dev/null; meta-disk internal; }\n" + secondVolume,
}

const secondVolume = "volume 1 { device /dev/drbd8; disk /dev/zero; meta-disk internal; }"

// dryRun returns an error if drbdadm refuses the arguments with any layout of r0, as DRBD 8.4 or as DRBD 9.
// It writes the resource file in dir.
func dryRun(dir, arguments string) error {
	file := filepath.Join(dir, "drbd.conf")
	for layout, disks := range layouts {
		if strings.Contains(arguments, "minor-8") && !strings.Contains(disks, secondVolume) {
			continue
		}
		text := "global { usage-count no; }\nresource r0 {\n" + disks +
			"\non a { address 127.0.0.1:7788; }\non b { address 127.0.0.2:7788; }\n}\n"
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			return err
		}
		for _, version := range []string{"8.4.11", "9.2.0"} {
			cmd := exec.Command(realDrbdadm, strings.Fields("--dry-run --config-file="+file+" "+arguments)...)
			cmd.Env = append([]string{"__DRBD_NODE__=a", "DRBD_DRIVER_VERSION_OVERRIDE=" + version}, environment...)
			if out, err := cmd.CombinedOutput(); err != nil {
				return fmt.Errorf("drbdadm %s, with %s and DRBD %s: %w\n%s", arguments, layout, version, err, out)
			}
		}
	}
	return nil
}

// acceptedArguments spares the repetition of a dry run that has passed.
var acceptedArguments sync.Map

// requireAccepted fails the test if the real drbdadm refuses the arguments.
func requireAccepted(t *testing.T, dir, arguments string) {
	t.Helper()
	if _, isKnown := acceptedArguments.Load(arguments); isKnown {
		return
	}
	if err := dryRun(dir, arguments); err != nil {
		t.Error(err)
		return
	}
	acceptedArguments.Store(arguments, true)
}

func hasDrbdadm() bool {
	_, err := os.Stat(realDrbdadm)
	return err == nil
}

// otherResource matches the names that some tests use in place of r0.
var otherResource = regexp.MustCompile(` (other|test\d+)$`)

// dryRunCalls checks every call of the fake's drbdadm. Without the real one, TestDrbdadmAcceptsTheOtherCommands
// reports the skip.
func (f *fake) dryRunCalls() {
	if !hasDrbdadm() {
		return
	}
	all, _ := os.ReadFile(filepath.Join(f.dir, "all-calls"))
	for call := range strings.Lines(string(all)) {
		arguments, isDrbdadm := strings.CutPrefix(strings.TrimSpace(call), "drbdadm ")
		if isDrbdadm {
			requireAccepted(f.T, f.dir, otherResource.ReplaceAllString(arguments, " r0"))
		}
	}
}

// The commands that this agent does not run itself are in its warnings, in the manual, and in the setup of mirrors.
func TestDrbdadmAcceptsTheOtherCommands(t *testing.T) {
	if !hasDrbdadm() {
		t.Skip("drbdadm is missing: install drbd-utils")
	}
	dir := t.TempDir()
	if dryRun(dir, "-- --force ::::0 set-gi r0") == nil {
		t.Fatal("the dry run accepts a command that takes a single volume, although the resource has several")
	}
	// These match a command up to the name of the resource, and its arguments as a list in Go.
	inText := regexp.MustCompile(`drbdadm (?:--config-file=\S+ )?(?:--dry-run )?([a-z][a-z-]+(?: --[a-z-]+)*) (?:site|all|NAME|%|"\$2")`)
	inGo := regexp.MustCompile(`(?:DRBD\.adm\(|"drbdadm", )((?:"[a-z-]+"(?:, )?)+)`)
	for _, pattern := range []string{
		"warnings.go", "helper.go", "compare.go", "../../docs/*.md", "../../docs/reference/*-details.md",
		"../../crm/service/fencesetup/scripts/*.sh", "../../crm/setup/template/datastep/*.go",
	} {
		files, _ := filepath.Glob(pattern)
		var commands [][]string
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if !strings.HasSuffix(file, "_test.go") {
				commands = append(commands, inText.FindAllStringSubmatch(string(text), -1)...)
				commands = append(commands, inGo.FindAllStringSubmatch(string(text), -1)...)
			}
		}
		if len(commands) == 0 {
			t.Errorf("%s has no drbdadm command that this test recognizes", pattern)
		}
		for _, command := range commands {
			requireAccepted(t, dir, strings.NewReplacer(`"`, "", ",", "").Replace(command[1])+" r0")
		}
	}
}
