package structure

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"systole/integration/namespaces/nscluster"
)

const libraryUser = `package main

import (
	"context"
	"fmt"

	"systole/crm/api"
)

func main() { fmt.Println(api.NewClient(api.Socket).Problems(context.Background())) }
`

// fetchRecipe matches the manual's commands, with the repository's address and the tag.
var fetchRecipe = regexp.MustCompile(`(?s)go mod init .*?-replace systole=(\S+)\.git@(\S+).*?go mod tidy`)

// TestLibraryIsFetchedFromGit follows the manual. Git is told that the address is a local copy of the last commit.
func TestLibraryIsFetchedFromGit(t *testing.T) {
	if os.Getenv("SYSTOLE_RELEASED") == "" {
		t.Skip("it fills a module cache of its own: make library runs it")
	}
	page, err := os.ReadFile(filepath.Join(root, "CONTRIBUTING.md"))
	recipe := fetchRecipe.FindStringSubmatch(string(page))
	if recipe == nil {
		t.Fatalf("the manual does not say how to fetch the library (%v)", err)
	}
	commands, address, tag := recipe[0], recipe[1], recipe[2]

	forge, program := t.TempDir(), t.TempDir()
	if err := nscluster.Source("HEAD", forge); err != nil {
		t.Fatal(err)
	}
	runScript(t, forge, "git init -q; git add -A; git -c user.name=test -c user.email=test@example.org commit -qm release; git tag "+tag)
	if err := os.WriteFile(filepath.Join(program, "main.go"), []byte(libraryUser), 0o644); err != nil {
		t.Fatal(err)
	}
	t.Setenv("GOPROXY", runScript(t, program, `echo "file://$(go env GOMODCACHE)/cache/download,$(go env GOPROXY)"`))
	for name, value := range map[string]string{
		"GOMODCACHE": t.TempDir(), "GOFLAGS": "-modcacherw -trimpath", "GOPRIVATE": address + ".git", "GOSUMDB": "off",
		"GIT_ALLOW_PROTOCOL": "file:https", "GIT_CONFIG_COUNT": "2",
		"GIT_CONFIG_KEY_0": "url.file://" + forge + ".insteadOf", "GIT_CONFIG_VALUE_0": "https://" + address,
		"GIT_CONFIG_KEY_1": "url.file://" + forge + ".insteadOf", "GIT_CONFIG_VALUE_1": "https://" + address + ".git",
	} {
		t.Setenv(name, value)
	}
	linked := runScript(t, program, commands+"\ngo build -o example; go version -m example")
	if !strings.Contains(linked, address+".git\t"+tag) {
		t.Errorf("the program does not have the library of %s:\n%s", tag, linked)
	}
}

func runScript(t *testing.T, dir, script string) string {
	t.Helper()
	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return strings.TrimSpace(string(out))
}
