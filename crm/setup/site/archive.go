package site

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"systole/agents/support/nofollow"
	"systole/crm/api/exit"
	"systole/crm/service/inspect"
)

// This file downloads and unpacks a release of WordPress. Archives are read to the end, so that truncation is noticed.

const (
	// Both are several times what WordPress needs.
	maxArchive, maxUnpacked = 200 << 20, 600 << 20
	downloadTimeout         = 15 * time.Minute
)

var errTooLarge = errors.New("it is too large")

// FetchCore unpacks a WordPress archive, which is a file or a URL, below the directory work. It first deletes what work
// contains. The caller removes work afterwards.
func FetchCore(ctx context.Context, archive, work string) (Core, error) {
	packed, err := readArchive(ctx, archive)
	if err != nil {
		return Core{}, exit.Errorf(exit.NoInput, "%s cannot be read: %w; put WordPress's archive on this machine, and specify archive=FILE", archive, err)
	}
	dir := filepath.Join(work, "archive")
	if err := errors.Join(os.RemoveAll(work), os.MkdirAll(dir, 0o700)); err != nil {
		return Core{}, exit.With(exit.CantCreate, err)
	}
	if err := extract(ctx, packed, dir); err != nil {
		return Core{}, exit.Errorf(exit.DataErr, "%s cannot be unpacked in %s: %w; download it again, or specify another archive", archive, work, err)
	}
	// Releases have one top-level directory, such as wordpress/. If dir cannot be read, ReadCore reports that.
	if entries, _ := os.ReadDir(dir); len(entries) == 1 {
		dir = filepath.Join(dir, entries[0].Name())
	}
	core, err := ReadCore(dir)
	if missing, is := errors.AsType[notWordPress](err); is {
		missing.where = archive
		return Core{}, exit.Errorf(exit.DataErr, "%w; specify the archive of a whole release", missing)
	}
	return core, err
}

func readArchive(ctx context.Context, archive string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, downloadTimeout)
	defer cancel()
	r, err := openArchive(ctx, archive)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	packed, err := io.ReadAll(io.LimitReader(r, maxArchive))
	if len(packed) == maxArchive {
		return nil, errTooLarge
	}
	return packed, err
}

func openArchive(ctx context.Context, archive string) (io.ReadCloser, error) {
	if filepath.IsAbs(archive) {
		return nofollow.Open(archive)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, archive, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Accept-Encoding", "identity")
	client := http.Client{CheckRedirect: checkRedirect}
	response, err := client.Do(request)
	if err != nil {
		return nil, errors.Unwrap(err) // without the URL
	}
	if response.StatusCode != http.StatusOK {
		response.Body.Close()
		return nil, fmt.Errorf("the server answers with status %d", response.StatusCode)
	}
	return response.Body, nil
}

func checkRedirect(next *http.Request, earlier []*http.Request) error {
	const maxRedirects = 10
	switch {
	case earlier[0].URL.Scheme == "https" && next.URL.Scheme != "https":
		return errors.New("the server redirects to an address without HTTPS")
	case len(earlier) > maxRedirects:
		return errors.New("the server redirects too often")
	}
	return nil
}

// extractor writes only directories and regular files, and only below its root.
type extractor struct {
	root      *os.Root
	remaining int64 // the bytes that may still be written
}

func extract(ctx context.Context, packed []byte, dir string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	x := extractor{root, maxUnpacked}
	switch r := bytes.NewReader(packed); {
	case bytes.HasPrefix(packed, []byte("PK")):
		return x.zip(r)
	case bytes.HasPrefix(packed, []byte("\x1f\x8b")):
		return x.gzip(r)
	case bytes.HasPrefix(packed, []byte("\xfd7zXZ")):
		return x.xz(ctx, r)
	}
	return errors.New("it is not a tar.gz, tar.xz or zip archive")
}

func (x *extractor) zip(packed *bytes.Reader) error {
	archive, err := zip.NewReader(packed, packed.Size())
	if err != nil {
		return err
	}
	for _, f := range archive.File {
		content, err := f.Open()
		if err != nil {
			return err
		}
		if err := cmp.Or(x.write(f.Name, f.Mode(), content), content.Close()); err != nil {
			return err
		}
	}
	return nil
}

func (x *extractor) gzip(packed io.Reader) error {
	plain, err := gzip.NewReader(packed)
	if err != nil {
		return err
	}
	return x.tar(plain)
}

func (x *extractor) xz(ctx context.Context, packed io.Reader) error {
	plain, feed := io.Pipe()
	defer plain.Close()
	xz := exec.CommandContext(ctx, "xz", "--decompress")
	if xz.Err != nil {
		return errors.New("the program xz is missing; " + inspect.LocalInstaller().Advice("xz-utils"))
	}
	xz.Stdin = packed
	xz.Stdout = feed
	go func() { feed.CloseWithError(run(xz)) }()
	return x.tar(plain)
}

func (x *extractor) tar(plain io.Reader) error {
	archive := tar.NewReader(plain)
	for {
		h, err := archive.Next()
		switch {
		case err == io.EOF:
			_, err = io.Copy(io.Discard, plain) // the checksum comes last
			return err
		case err != nil, h.Typeflag == tar.TypeXGlobalHeader:
		case h.Typeflag == tar.TypeLink:
			err = x.root.Link(h.Linkname, h.Name)
		default:
			err = x.write(h.Name, h.FileInfo().Mode(), archive)
		}
		if err != nil {
			return err
		}
	}
}

func (x *extractor) write(name string, mode fs.FileMode, content io.Reader) error {
	switch {
	case mode.IsDir():
		return x.root.MkdirAll(strings.TrimSuffix(name, "/"), 0o755)
	case !mode.IsRegular():
		return fmt.Errorf("%q is a link or a special file", name)
	}
	if err := x.root.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	file, err := x.root.Create(name)
	if err != nil {
		return err
	}
	written, err := io.Copy(file, io.LimitReader(content, x.remaining))
	x.remaining -= written
	if x.remaining == 0 {
		err = errTooLarge
	}
	return errors.Join(err, file.Close())
}
