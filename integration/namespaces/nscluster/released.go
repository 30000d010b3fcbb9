package nscluster

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/gofrs/flock"
)

// The commits of the releases that tests run.
const (
	Release100 = "f9698dc9"
	Release110 = "6f01983f"
	Release120 = "ecd31c2f"
	Release130 = "42957be9"
	Release140 = "d7d975ca"
	Release150 = "b47f156f"

	LastRelease = Release150 // the only one that may run beside this code; earlier ones are upgraded by way of it
	TooOld      = Release140 // the newest that may not
)

// Released returns the directory with the programs of an earlier commit. It builds them out of the repository's history once, and keeps
// them in the user's cache. The first call must come outside the lab, where Go's module cache is.
func Released(commit string) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	cache = filepath.Join(cache, "systole", "released")
	bin := filepath.Join(cache, commit)
	if _, err := os.Stat(bin); err == nil {
		return bin, nil
	}
	if err := os.MkdirAll(cache, 0o755); err != nil {
		return "", err
	}
	turn := flock.New(bin + ".lock") // suites that run side by side would each build the same release
	if err := turn.Lock(); err != nil {
		return "", err
	}
	defer turn.Close()
	if _, err := os.Stat(bin); err == nil {
		return bin, nil
	}
	tree, err := os.MkdirTemp(cache, "building")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(tree)
	if err := source(commit, tree); err != nil {
		return "", err
	}
	build := exec.Command("go", "build", "-mod=mod", "-trimpath", "-buildvcs=false", "-ldflags=-s", "-o", "built/", "./cmd/systoled", "./cmd/crm")
	build.Dir, build.Env = tree, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build release %s: %w\n%s", commit, err, out)
	}
	if err := os.Rename(filepath.Join(tree, "built"), bin); err != nil {
		return "", err
	}
	return bin, nil
}

// source puts the source of an earlier commit into a directory. It must be built with -mod=mod.
//
// It gets today's versions of raft and memberlist, because raft v1.8.0, which the releases up to 1.0.0 name, is not approved for use.
func source(commit, dir string) error {
	extract := exec.Command("sh", "-ec", `
		libraries=$(go list -m -f '-require={{.Path}}@{{.Version}}' github.com/hashicorp/raft github.com/hashicorp/memberlist github.com/hashicorp/go-metrics)
		git -C "$(git rev-parse --show-toplevel)" archive -o "$2/source.tar" "$1"
		cd "$2"
		tar xf source.tar
		go mod edit -dropreplace=github.com/hashicorp/go-metrics $libraries`, "sh", commit, dir)
	if out, err := extract.CombinedOutput(); err != nil {
		return fmt.Errorf("extract release %s, which needs the whole history (git fetch --unshallow): %w\n%s", commit, err, out)
	}
	return nil
}
