// Command overlay writes an overlay for Go's runtime with which a seeded test repeats exactly, and prints the flag that selects it:
//
//	go test $(go run ./integration/sim/overlay build/replay) ./integration/sim ./crm/node
//
// It runs at the top of the source tree, and leaves the Go installation as it is. If the overlay does not fit that installation, the command
// says so and prints no flag. Never build the product with the overlay: it makes the runtime's random numbers predictable.
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/google/renameio/v2"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: overlay DIRECTORY")
		os.Exit(64)
	}
	goroot, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		fmt.Fprintln(os.Stderr, "overlay: go env:", err)
		os.Exit(1)
	}
	fmt.Println(overlayFlag(os.Stderr, filepath.Join(strings.TrimSpace(string(goroot)), "src"), os.Args[1]))
}

// overlayFlag returns the flag for the overlay of Go's source in src, or warns and returns "".
func overlayFlag(warnings io.Writer, src, dir string) string {
	flag, err := prepare(src, dir)
	if err != nil {
		fmt.Fprintf(warnings, "overlay: the simulation runs, but its seeds will not repeat with this %s; install Go 1.27, or adapt integration/sim/overlay: %v\n", runtime.Version(), err)
		return ""
	}
	return flag
}

func prepare(src, dir string) (flag string, err error) {
	files, err := seededRuntime(src)
	if err != nil {
		return "", err
	}
	files["integration/sim/replay/seeded.go"] = hook
	overlay, err := write(dir, files)
	if err != nil {
		return "", err
	}
	flag = "-overlay=" + overlay
	if out, err := exec.Command("go", "build", flag, "runtime").CombinedOutput(); err != nil {
		return "", fmt.Errorf("compile the runtime: %w\n%s", err, out)
	}
	return flag, nil
}

// hook gives package replay the function that only the changed runtime has.
const hook = `package replay

import "runtime"

func init() { seedRuntime = runtime.SimSeed }
`

// write stores the texts that replace some files, and returns the path of their index.
func write(dir string, files map[string]string) (string, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	replace := map[string]string{}
	for path, text := range files {
		replace[path] = filepath.Join(dir, filepath.Base(filepath.Dir(path))+"-"+filepath.Base(path)+".txt")
		if err := renameio.WriteFile(replace[path], []byte(text), 0o644); err != nil {
			return "", err
		}
	}
	index, err := json.Marshal(struct{ Replace map[string]string }{replace})
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "overlay.json")
	return path, renameio.WriteFile(path, index, 0o644)
}
