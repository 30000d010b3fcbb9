package seed

import (
	"archive/tar"
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"mime/multipart"
	"os"
	"path/filepath"
	"strings"

	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/disk"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/mysql/internal/rpc"
	"systole/agents/support/nofollow"
	"systole/agents/support/process"
)

// This file fetches a copy of the primary's data into the workspace, a staging directory. It leaves the server and its data
// alone.

// fetchCopy downloads and prepares a copy from a node, and only then gives its directory the name copyReady.
func (s *Seeder) fetchCopy(ctx context.Context, from string, report reporter) error {
	w, err := s.workspace()
	if err != nil {
		return fmt.Errorf("cannot use the data directory on %s: %w", s.Node, err)
	}
	defer w.Close()
	owner, err := s.Server.Owner()
	if err := errors.Join(err, w.retire(), w.sweep()); err != nil {
		return err
	}
	set, err := s.Server.ConfigureReplication(ctx, s.Node) // the copy must fit the settings of the next launch
	if err != nil {
		return err
	}
	o, err := s.acceptOffer(ctx, from, set)
	if err != nil {
		return err
	}
	report(func(now *Seeding) { now.Size = o.Size })
	s.Log.Info("copying the primary's data", "peer", from, "bytes", o.Size)
	name := copyPartial + rand.Text() // a new name: a killed daemon's tool may still be writing to the last one
	if err := w.mkdir(name, owner); err != nil {
		return err
	}
	defer w.RemoveAll(w.prefix + name)
	if err := s.download(ctx, from, w.path(name), owner, report); err != nil {
		return err
	}
	report(func(now *Seeding) { now.Stage = StagePreparing })
	if err := s.prepareCopy(ctx, w.path(name), o); err != nil {
		return err
	}
	if _, err := s.planFor(set, w.path(name)); err != nil {
		return err
	}
	return w.rename(name, copyReady)
}

// acceptOffer asks the primary to describe its copy, and fails if this server could not use or store that.
func (s *Seeder) acceptOffer(ctx context.Context, from string, set optionfile.Settings) (o Offer, err error) {
	if _, err := s.keptNames(set); err != nil {
		return o, err
	}
	series, err := s.copyable(ctx, set)
	if err != nil {
		return o, err
	}
	if o, err = rpc.Ask[Offer](ctx, s.Daemons, from, rpc.Request{Task: rpc.TaskOffer}); err != nil {
		return o, err
	}
	if o.Series != series {
		return o, fmt.Errorf("%s runs %s, but %s has %s: install the same release series", from, o.Series, s.Node, series)
	}
	if name, value := formatOf(set).mismatch(o.Format); name != "" {
		return o, fmt.Errorf("%s on %s does not fit the data on %s, which has %s: set it as on %[3]s",
			optionfile.VariableName(name), s.Node, from, value)
	}
	return o, s.checkRoom(set, o.Size)
}

// checkRoom checks the free space for a copy and for the files that a server creates beside it. It counts the space of
// the old temporary files as free, since the stop removes them.
func (s *Seeder) checkRoom(set optionfile.Settings, size int64) (err error) {
	var beside []demand // what must fit on the data directory's file system
	add := func(dir string, d demand) {
		switch {
		case d.bytes <= 0:
		case onOneMount(dir, s.Server.DataDir):
			beside = append(beside, d)
		default:
			err = cmp.Or(err, s.needRoom(dir, 0, d))
		}
	}
	add(s.inData(set[redoHome]), redoLog(set, s.Server.Dialect))
	for _, file := range temporaryFiles(set) {
		path := s.spacePath(set, file)
		add(filepath.Dir(path), demand{tempFilePath, file.Size - disk.Size(path)})
	}
	return cmp.Or(err, s.needRoom(s.Server.DataDir, size, beside...))
}

func (s *Seeder) download(ctx context.Context, from, dir string, owner disk.Owner, report reporter) error {
	stream, err := s.Daemons.Stream(ctx, from, rpc.Request{Task: rpc.TaskCopy})
	if err != nil {
		return err
	}
	defer stream.Close()
	count := meter(func(n int64) { report(func(now *Seeding) { now.Received += n }) })
	return readCopy(io.TeeReader(stream, count), func(data io.Reader) error {
		if s.Server.Dialect == dialect.MySQL {
			return untar(data, dir, owner)
		}
		return s.unstream(ctx, data, dir)
	})
}

// chunk is how much is read or written at once.
const chunk = 256 << 10

// readCopy passes the data that SendCopy has written to unpack. It succeeds only if the primary reports it complete.
func readCopy(stream io.Reader, unpack func(io.Reader) error) error {
	const broken = "the connection to the primary was lost: %w"
	buffered := bufio.NewReaderSize(stream, chunk)
	boundary, _ := buffered.ReadSlice('\n') // on error, the next read fails too
	parts := multipart.NewReader(buffered, strings.TrimSpace(string(boundary)))
	data, err := parts.NextRawPart()
	if err != nil {
		return fmt.Errorf(broken, err)
	}
	unpacking := unpack(data)
	if _, err := io.CopyN(io.Discard, data, chunk); err == nil { // much data is left, so unpack has stopped early
		return cmp.Or(unpacking, errors.New("the copy has data behind its end"))
	}
	outcome, err := parts.NextRawPart()
	if err != nil {
		return fmt.Errorf(broken, err)
	}
	failure, err := io.ReadAll(io.LimitReader(outcome, dbserver.MaxTail))
	switch {
	case err != nil:
		return fmt.Errorf(broken, err)
	case len(failure) > 0:
		return fmt.Errorf("on the primary: %s", failure)
	}
	return unpacking
}

// copyBuffered is io.Copy with large writes, for a reader that yields little at a time.
func copyBuffered(to io.Writer, from io.Reader) error {
	buffered := bufio.NewWriterSize(struct{ io.Writer }{to}, chunk) // a file's ReadFrom would bypass the buffer
	_, err := buffered.ReadFrom(from)
	return cmp.Or(err, buffered.Flush())
}

// unstream unpacks the output of mariadb-backup into dir.
func (s *Seeder) unstream(ctx context.Context, data io.Reader, dir string) error {
	out, in, err := os.Pipe()
	if err != nil {
		return err
	}
	fed := make(chan error, 1)
	go func() {
		defer in.Close()
		fed <- copyBuffered(in, data)
	}()
	err = s.runTool(ctx, streamTool, process.Command{Args: []string{"-x", "-C", dir}, Input: out})
	out.Close()
	return cmp.Or(err, <-fed)
}

func untar(data io.Reader, dir string, owner disk.Owner) error {
	root, err := nofollow.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	for archive := tar.NewReader(data); ; {
		entry, err := archive.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if err := cmp.Or(extract(root, entry, archive), root.Lchown(entry.Name, owner.UID, owner.GID)); err != nil {
			return err
		}
	}
}

func extract(root *os.Root, entry *tar.Header, content io.Reader) error {
	if entry.Typeflag == tar.TypeDir {
		return root.Mkdir(filepath.Clean(entry.Name), 0o750)
	}
	f, err := root.OpenFile(entry.Name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o640)
	if err != nil {
		return err
	}
	return cmp.Or(copyBuffered(f, content), f.Close())
}

// prepareCopy makes the fetched files ready for a server, and syncs them.
func (s *Seeder) prepareCopy(ctx context.Context, dir string, o Offer) error {
	if s.Server.Dialect == dialect.MariaDB {
		args := []string{"--defaults-file=" + filepath.Join(dir, "backup-my.cnf"), "--prepare", "--target-dir=" + dir}
		if err := s.runTool(ctx, backupTool, process.Command{Args: args, Env: []string{"TMPDIR=" + dir}}); err != nil {
			return err
		}
	}
	if err := errors.Join(s.Server.SaveLogin(dir, o.Login), s.saveRelease(dir, o)); err != nil {
		return err
	}
	return filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		return cmp.Or(err, disk.Sync(path), ctx.Err())
	})
}

func (s *Seeder) saveRelease(dir string, o Offer) error {
	owner, err := s.Server.Owner()
	for _, name := range releaseFiles {
		if text, has := o.Release[name]; has && err == nil {
			file := filepath.Join(dir, name)
			err = errors.Join(nofollow.Replace(file, []byte(text), 0o644), nofollow.Chown(file, owner.UID, owner.GID))
		}
	}
	return err
}
