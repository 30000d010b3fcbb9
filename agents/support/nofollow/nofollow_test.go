package nofollow

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"testing"

	"golang.org/x/sys/unix"
)

// enterTree changes to a directory in which user 1234 owns "theirs", and root owns "private".
func enterTree(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("needs root")
	}
	t.Chdir(t.TempDir())
	out, err := exec.Command("sh", "-ec", `chmod 755 .; mkdir -m 755 private theirs theirs/v1; mkdir -m 1777 tmp; mkdir -m 775 group
		echo canary >private/file; touch theirs/v1/file; mkfifo theirs/pipe; truncate -s 9M theirs/sparse
		for dir in theirs tmp group; do ln -s ../private/file $dir/file; ln -s "$PWD/private" $dir/dir; ln -s ../private/new $dir/new; done
		ln -s v1 theirs/current; ln -s v1/file theirs/own
		chown -hR 1234 theirs tmp/* group/*
		touch theirs/key; ln -s key theirs/inside; chown -h 1234 theirs/inside
		ln -s ../private theirs/roots-dir; ln -s ../private/file theirs/roots-file; ln -s ../private/file tmp/roots
		ln -s private/file plain; ln -s theirs/file indirect; ln -s loop loop`).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

func TestWhichLinksAreFollowed(t *testing.T) {
	enterTree(t)
	for want, paths := range map[error][]string{
		nil:            {"plain", "tmp/roots", "theirs/current/file", "theirs/own", "theirs/roots-dir//file", "theirs/../plain", "/proc/self/cwd/plain"},
		ErrLink:        {"theirs/file", "theirs/dir/file", "theirs/inside", "theirs/roots-file", "tmp/file", "tmp/dir/file", "group/file", "indirect"},
		fs.ErrNotExist: {"", "none", "theirs/none/file"},
		ErrUnfit:       {"theirs/pipe", "theirs/sparse", "/dev/null"},
		unix.ELOOP:     {"loop"},
	} {
		for _, path := range paths {
			if _, err := ReadFile(path); !errors.Is(err, want) {
				t.Errorf("%q: got %v, want %v", path, err, want)
			}
		}
	}
	if _, err := Open("theirs/pipe"); err == nil {
		t.Error("a pipe was opened")
	}
}

func TestNothingChangesBehindALink(t *testing.T) {
	enterTree(t)
	truncated := WriteFile("theirs/file", nil, 0o600)
	_, created := OpenFile("theirs/new", os.O_WRONLY|os.O_CREATE, 0o600)
	for i, err := range []error{
		truncated, created, Replace("theirs/dir/file", nil, 0o600), MkdirAll("theirs/dir/a/b", 0o755), Chown("theirs/dir", 1234, 0), Remove("theirs/dir/file"),
	} {
		if !errors.Is(err, ErrLink) {
			t.Errorf("change %d: got %v, want a refusal", i, err)
		}
	}
	if err := errors.Join(Replace("theirs/file", nil, 0o600), MkdirAll("theirs/current/a/b", 0o755), Remove("theirs/v1/a/b")); err != nil {
		t.Error(err)
	}
	entries, _ := os.ReadDir("private")
	if text, _ := os.ReadFile("private/file"); string(text) != "canary\n" || len(entries) != 1 {
		t.Errorf("the private directory has %v, and its file %q", entries, text)
	}
}
