package stage

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// Releases are the commits that people run, oldest first. The last one is 1.0.0.
var Releases = []string{"fe024cc", "0d195e4", "f9698dc9"}

// Released returns the directory with the programs of an earlier commit. It builds them out of the repository's history once, and keeps
// them in the user's cache. The first call must come outside the lab, where Go's module cache is.
//
// They are built with today's versions of raft and memberlist, because raft v1.8.0, which the releases name, is not approved for use.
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
	source, err := os.MkdirTemp(cache, "building")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(source)
	build := exec.Command("sh", "-ec", `
		libraries=$(go list -m -f '-require={{.Path}}@{{.Version}}' github.com/hashicorp/raft github.com/hashicorp/memberlist github.com/hashicorp/go-metrics)
		git -C "$(git rev-parse --show-toplevel)" archive -o "$2/source.tar" "$1"
		cd "$2"
		tar xf source.tar
		go mod edit -dropreplace=github.com/hashicorp/go-metrics $libraries
		CGO_ENABLED=0 go build -mod=mod -buildvcs=false -o built/ ./cmd/systoled ./cmd/crm`, "sh", commit, source)
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build release %s, which needs the whole history (git fetch --unshallow): %w\n%s", commit, err, out)
	}
	if err := os.Rename(filepath.Join(source, "built"), bin); err != nil && !os.IsExist(err) { // another test may have been faster
		return "", err
	}
	return bin, nil
}
