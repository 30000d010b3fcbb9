package source

import (
	"bytes"
	"compress/bzip2"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/google/renameio/v2"

	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/resources/plaintext"
)

// ReadFile reads a document from a file, a pipe, or standard input ("-"). It decompresses bzip2 and gzip, and refuses a
// document above the size limit of a CIB.
func ReadFile(path string) ([]byte, error) {
	f := os.Stdin
	if path != "-" {
		var err error
		if f, err = os.Open(path); err != nil {
			return nil, WithExitCode(err)
		}
		defer f.Close()
	}
	doc, err := ReadAll(f)
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", path, err)
	}
	return doc, nil
}

// ReadAll reads and decompresses a document, and converts it to UTF-8 with Unix line endings.
func ReadAll(r io.Reader) ([]byte, error) {
	packed, err := readUpToLimit(r)
	if err != nil {
		return nil, exit.With(exit.NoInput, err)
	}
	var unpacked io.Reader
	switch {
	case bytes.HasPrefix(packed, []byte("BZh")):
		unpacked = bzip2.NewReader(bytes.NewReader(packed))
	case bytes.HasPrefix(packed, []byte{0x1f, 0x8b}):
		if unpacked, err = gzip.NewReader(bytes.NewReader(packed)); err != nil {
			return nil, exit.With(exit.DataErr, err)
		}
	default:
		return checkAndNormalize(packed)
	}
	doc, err := io.ReadAll(io.LimitReader(unpacked, cib.DefaultMaxBytes+1))
	if err != nil {
		return nil, exit.With(exit.DataErr, err)
	}
	return checkAndNormalize(doc)
}

// readUpToLimit reads at most one byte more than the size limit. For a regular file it preallocates the buffer, to avoid copying.
func readUpToLimit(r io.Reader) ([]byte, error) {
	b := new(bytes.Buffer)
	if f, ok := r.(*os.File); ok {
		if st, err := f.Stat(); err == nil && st.Mode().IsRegular() {
			b = bytes.NewBuffer(make([]byte, 0, min(st.Size(), cib.DefaultMaxBytes)+bytes.MinRead))
		}
	}
	_, err := b.ReadFrom(io.LimitReader(r, cib.DefaultMaxBytes+1))
	return b.Bytes(), err
}

func checkAndNormalize(doc []byte) ([]byte, error) {
	if len(doc) > cib.DefaultMaxBytes {
		return nil, exit.Errorf(exit.DataErr, "the document is larger than %d MiB", cib.DefaultMaxBytes>>20)
	}
	if err := checkMemory(len(doc)); err != nil {
		return nil, err
	}
	return plaintext.Read(doc), nil
}

// WriteFile writes a regular file. An existing file is rewritten in place, because pcs keeps its temporary file open
// and reads the result through that descriptor. A new file is created atomically, with mode 0600.
func WriteFile(path string, doc []byte) error {
	st, err := os.Stat(path)
	switch {
	case err == nil && !st.Mode().IsRegular():
		return exit.Errorf(exit.CantCreate, "%s is not a regular file and cannot be written", path)
	case err == nil:
		err = overwrite(path, doc)
	default:
		err = renameio.WriteFile(path, doc, 0o600)
	}
	if err != nil {
		return WithExitCode(fmt.Errorf("cannot write %s: %w", path, err))
	}
	return nil
}

// overwrite rewrites a file in place. It touches the old content only when the file has room for the new, and truncates
// the file only after the new content is on disk.
func overwrite(path string, doc []byte) (err error) {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if err := growFor(f, doc); err != nil {
		return err
	}
	if _, err := f.Write(doc); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	return f.Truncate(int64(len(doc)))
}

// growFor writes the part of doc that is beyond the end of f. If that fails, as on a full disk, f is as it was.
func growFor(f *os.File, doc []byte) error {
	info, err := f.Stat()
	if err != nil || info.Size() >= int64(len(doc)) {
		return err
	}
	if _, err = f.WriteAt(doc[info.Size():], info.Size()); err == nil {
		err = f.Sync() // NFS reports a full disk only now
	}
	if err != nil {
		return errors.Join(err, f.Truncate(info.Size()))
	}
	return nil
}
