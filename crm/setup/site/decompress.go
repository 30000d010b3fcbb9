package site

import (
	"archive/zip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/mholt/archives"

	"systole/crm/api/exit"
)

// This file decompresses a dump as hosting panels deliver it: zip, xz, zstd or bzip2. gzip is left until the dump is loaded.

func copyDump(ctx context.Context, from, to string) error {
	err := writeLarge(to, func(w io.Writer) error { return unpackDump(ctx, cancellableWriter{ctx, w}, from) })
	if err != nil {
		return exit.Errorf(exit.DataErr, "%s cannot be read: %w; copy it again, or unpack it first", from, err)
	}
	return nil
}

func unpackDump(ctx context.Context, to io.Writer, path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	format, stream, err := archives.Identify(ctx, "", file) // by the content, because a panel's file names say little
	if err != nil && !errors.Is(err, archives.NoMatch) {
		return err
	}
	switch format.(type) {
	case archives.Zip:
		return unzipDump(to, path)
	case archives.Xz, archives.Zstd, archives.Bz2:
		dump, err := format.(archives.Decompressor).OpenReader(stream)
		if err != nil {
			return err
		}
		defer dump.Close()
		stream = dump
	}
	_, err = io.Copy(to, stream)
	return err
}

func unzipDump(to io.Writer, path string) error {
	archive, err := zip.OpenReader(path)
	if err != nil {
		return err
	}
	defer archive.Close()
	dumps := slices.DeleteFunc(archive.File, func(f *zip.File) bool {
		return strings.HasPrefix(f.Name, "__MACOSX/") || !strings.HasSuffix(strings.ToLower(f.Name), ".sql")
	})
	if len(dumps) != 1 {
		return fmt.Errorf("it has %d files named *.sql, and must have one", len(dumps))
	}
	dump, err := dumps[0].Open()
	if err != nil {
		return err
	}
	defer dump.Close()
	_, err = io.Copy(to, dump)
	return err
}

// cancellableWriter fails once its context ends, for example because the disk is nearly full.
type cancellableWriter struct {
	ctx context.Context
	io.Writer
}

func (c cancellableWriter) Write(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.Writer.Write(p)
}

// cancellableReader fails once its context ends.
type cancellableReader struct {
	ctx context.Context
	io.Reader
}

func (c cancellableReader) Read(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.Reader.Read(p)
}
