package site

import (
	"bytes"
	"compress/gzip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mholt/archives"
)

func TestDumpIsUnpackedByItsContent(t *testing.T) {
	const dump = "-- MariaDB dump\nCREATE TABLE t (a INT);\n"
	unpack := func(content []byte) (string, error) {
		path := filepath.Join(t.TempDir(), "dump.zip")
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		var text strings.Builder
		err := unpackDump(t.Context(), &text, path)
		return text.String(), err
	}
	for _, format := range []archives.Compressor{archives.Xz{}, archives.Zstd{}, archives.Bz2{}} {
		var packed bytes.Buffer
		w, _ := format.OpenWriter(&packed)
		if _, err := w.Write([]byte(dump)); err != nil || w.Close() != nil {
			t.Fatalf("%T cannot pack: %v", format, err)
		}
		if got, err := unpack(packed.Bytes()); got != dump || err != nil {
			t.Errorf("%T: got %q, %v", format, got, err)
		}
		if _, err := unpack(packed.Bytes()[:packed.Len()-9]); err == nil {
			t.Errorf("%T: a dump that is cut off gives no error", format)
		}
	}
	var gzipped bytes.Buffer // it is left as it is until it is loaded
	if w := gzip.NewWriter(&gzipped); w.Close() != nil {
		t.Fatal("gzip cannot pack")
	}
	for _, plain := range []string{dump, "", "x\x01", "\ufeff" + dump, "/*M!999999\\- enable the sandbox mode */\n" + dump, gzipped.String()} {
		if got, err := unpack([]byte(plain)); got != plain || err != nil {
			t.Errorf("%q: got %q, %v", plain, got, err)
		}
	}
}
