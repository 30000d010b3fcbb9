// Package nofollow opens files for root in directories that other users can write to, such as a server's data, log and run directories.
//
// A symbolic link there could turn root's access against any file of the machine. Such a link is therefore refused, in each part of a
// path, unless it gains its maker nothing: it leads to something that the maker owns, or it is root's own link to a directory.
// Links in directories that only root can write to, such as /var/run, work as usual.
//
// [os.Root] alone would not do, because it follows links on the way to its directory, and within it.
package nofollow

import (
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// ErrLink means that a path has a link which is not followed.
var ErrLink = errors.New("a symbolic link in a directory that other users can write to; remove the link, or specify the real path")

// OpenFile is like [os.OpenFile]. It never waits for the other end of a named pipe.
func OpenFile(path string, flags int, perm fs.FileMode) (*os.File, error) {
	w := walk{perm: uint32(perm.Perm())}
	fd, err := w.open(unix.AT_FDCWD, path, flags|unix.O_NONBLOCK)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	return os.NewFile(uintptr(fd), path), nil
}

// Open opens a regular file or a directory for reading.
func Open(path string) (*os.File, error) {
	f, err := OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	if info, err := f.Stat(); err == nil && info.Mode().Type() == fs.ModeNamedPipe {
		f.Close()
		return nil, &fs.PathError{Op: "open", Path: path, Err: errors.New("it is a named pipe; remove it")}
	}
	return f, nil
}

// maxRead is the size of the largest file that is read whole. The daemon's memory is locked, and a sparse file costs its owner nothing.
const maxRead = 8 << 20

// ErrUnfit means that a file is not read because of its type or size.
var ErrUnfit = errors.New("it is not a regular file of at most 8 MiB; remove or replace it")

// ReadFile is like [os.ReadFile], with the limits of [ReadAll].
func ReadFile(path string) ([]byte, error) {
	f, err := OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return ReadAll(f)
}

// ReadAll reads a regular file of at most 8 MiB.
func ReadAll(f *os.File) ([]byte, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > maxRead {
		return nil, &fs.PathError{Op: "read", Path: f.Name(), Err: ErrUnfit}
	}
	return io.ReadAll(io.LimitReader(f, maxRead)) // it may be growing
}

// Stat is like [os.Stat].
func Stat(path string) (fs.FileInfo, error) {
	f, err := OpenFile(path, unix.O_PATH, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return f.Stat()
}

// OpenRoot is like [os.OpenRoot].
func OpenRoot(dir string) (*os.Root, error) {
	want, err := Stat(dir)
	if err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(dir + "/") // the slash refuses a pipe or a device
	if err != nil {
		return nil, err
	}
	if got, err := root.Stat("."); err != nil || !os.SameFile(got, want) {
		root.Close()
		return nil, &fs.PathError{Op: "open", Path: dir, Err: errors.New("the directory has just been replaced")}
	}
	return root, nil
}

// inParent acts on the last part of a path.
func inParent(path string, act func(dir *os.Root, name string) error) error {
	if path == "" { // which Clean would turn into the working directory
		return &fs.PathError{Op: "open", Err: unix.ENOENT}
	}
	path = filepath.Clean(path)
	dir, err := OpenRoot(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer dir.Close()
	err = act(dir, filepath.Base(path))
	if failure, ok := errors.AsType[*fs.PathError](err); ok {
		failure.Path = path
	}
	return err
}

// WriteFile is like [os.WriteFile].
func WriteFile(path string, text []byte, perm fs.FileMode) error {
	f, err := OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, perm)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	return errors.Join(err, f.Close())
}

// Replace replaces a file in one step, or a link that has its name. The umask does not apply.
func Replace(path string, text []byte, perm fs.FileMode) error {
	return inParent(path, func(dir *os.Root, name string) error {
		next := ".systole-" + rand.Text()
		f, err := dir.OpenFile(next, os.O_WRONLY|os.O_CREATE|os.O_EXCL, perm)
		if err != nil {
			return err
		}
		defer dir.Remove(next)
		_ = f.Chmod(perm) // not every file system has modes
		_, err = f.Write(text)
		if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
			return err
		}
		return dir.Rename(next, name)
	})
}

// SyncDir makes the names in a directory durable.
func SyncDir(path string) error {
	dir, err := Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// Remove is like [os.Remove].
func Remove(path string) error { return inParent(path, (*os.Root).Remove) }

// MkdirAll is like [os.MkdirAll].
func MkdirAll(path string, perm fs.FileMode) error {
	path = filepath.Clean(path)
	parent := filepath.Dir(path)
	if _, err := Stat(path + "/"); !errors.Is(err, fs.ErrNotExist) || parent == path {
		return err
	}
	if err := MkdirAll(parent, perm); err != nil {
		return err
	}
	err := inParent(path, func(dir *os.Root, name string) error { return dir.Mkdir(name, perm) })
	if errors.Is(err, fs.ErrExist) {
		_, err = Stat(path + "/")
	}
	return err
}

// Chown is like [os.Chown].
func Chown(path string, uid, gid int) error {
	f, err := Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Chown(uid, gid)
}
