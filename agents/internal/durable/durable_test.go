package durable

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// A tree that was unpacked elsewhere and then moved in has no attributes.
func TestRestoredTree(t *testing.T) {
	uploads, unpacked := t.TempDir(), t.TempDir()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(Ensure(t.Context(), uploads))
	must(os.MkdirAll(filepath.Join(unpacked, "2024/05/a/b"), 0o755))
	must(os.Rename(filepath.Join(unpacked, "2024"), filepath.Join(uploads, "2024")))
	must(os.Symlink(unpacked, filepath.Join(uploads, "link")))
	must(Ensure(t.Context(), uploads))

	var mount unix.Statfs_t
	must(unix.Statfs(uploads, &mount))
	for dir, want := range map[string]bool{"2024/05/a/b": delaysWrites(mount), "link": false} {
		f, err := os.Create(filepath.Join(uploads, dir, "picture"))
		must(err)
		attributes, _ := unix.IoctlGetUint32(int(f.Fd()), unix.FS_IOC_GETFLAGS) // some file systems have none
		must(f.Close())
		if got := attributes&syncAttribute != 0; got != want {
			t.Errorf("a new file in %s is synchronous: %v, want %v", dir, got, want)
		}
	}
}

func TestWhichMountsDelayWrites(t *testing.T) {
	for mount, want := range map[unix.Statfs_t]bool{
		{Type: unix.EXT4_SUPER_MAGIC}: true, {Type: unix.EXT4_SUPER_MAGIC, Flags: unix.ST_SYNCHRONOUS}: false, {Type: unix.NFS_SUPER_MAGIC}: false,
	} {
		if delaysWrites(mount) != want {
			t.Errorf("type %x with flags %x: want %v", mount.Type, mount.Flags, want)
		}
	}
}
