package site

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

func smallRelease(top string) fstest.MapFS {
	files := fstest.MapFS{}
	for _, name := range []string{versionFile, "index.php", "wp-load.php", "wp-settings.php", "wp-login.php", "wp-admin/includes/upgrade.php"} {
		files[top+name] = &fstest.MapFile{Data: []byte("<?php\n$wp_version = '6.10-RC1';\n")}
	}
	return files
}

func tarred(t testing.TB, files fs.FS) []byte {
	var b bytes.Buffer
	compressed := gzip.NewWriter(&b)
	w := tar.NewWriter(compressed)
	if err := errors.Join(w.AddFS(files), w.Close(), compressed.Close()); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func zipped(t testing.TB, files fs.FS) []byte {
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	if err := errors.Join(w.AddFS(files), w.Close()); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestArchives(t *testing.T) {
	gz, zip := tarred(t, smallRelease("wordpress/")), zipped(t, smallRelease("wordpress/"))
	for name, c := range map[string]struct {
		packed []byte
		want   string
	}{
		"tar.gz":       {gz, "6.10<nil>"},
		"zip":          {zip, "6.10<nil>"},
		"flat":         {tarred(t, smallRelease("")), "6.10<nil>"},
		"short tar.gz": {gz[:len(gz)-1], "unexpected EOF"},
		"short zip":    {zip[:len(zip)-1], "cannot be unpacked"},
		"a page":       {[]byte("<html>"), "not a tar.gz"},
		"a plugin":     {zipped(t, fstest.MapFS{"shop/index.php": {}}), "is not WordPress"},
		"a link":       {tarred(t, fstest.MapFS{"a": {Mode: fs.ModeSymlink, Data: []byte("b")}}), "is a link"},
		"outside":      {bytes.ReplaceAll(zip, []byte("wordpress/"), []byte("../dpress/")), "escapes"},
		"absent":       {nil, "status 404"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if c.packed == nil {
				w.WriteHeader(http.StatusNotFound)
			}
			w.Write(c.packed)
		}))
		core, err := FetchCore(t.Context(), server.URL, t.TempDir())
		server.Close()
		if got := fmt.Sprint(core.version, err); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %q", name, got, c.want)
		}
	}
}

func FuzzExtract(f *testing.F) {
	f.Add(tarred(f, smallRelease("")))
	f.Add(zipped(f, smallRelease("wordpress/")))
	f.Fuzz(func(t *testing.T, packed []byte) {
		dir := t.TempDir()
		_ = extract(t.Context(), packed, dir) // most inputs are refused
		if beside, _ := os.ReadDir(filepath.Dir(dir)); len(beside) != 1 {
			t.Errorf("it wrote outside its directory: %v", beside)
		}
	})
}

func FuzzVersionIn(f *testing.F) {
	f.Add("$wp_version = '6.8';")
	f.Fuzz(func(t *testing.T, php string) {
		if v := versionIn(php); !v.olderThan(v+".9") || !(v + ".9").olderThan(v+".10") {
			t.Errorf("the releases after %q are out of order", v)
		}
	})
}

func FuzzNewConfig(f *testing.F) {
	f.Add(`it's $a \`)
	f.Fuzz(func(t *testing.T, password string) {
		const url = "https://blog.example.org"
		got := readSettings(withAddress(wpConfig{account: Account{Password: password}}.text(), url))
		if got["DB_PASSWORD"] != password || got["WP_HOME"] != url || got["WP_SITEURL"] != url || got["AUTH_KEY"] == got["AUTH_SALT"] {
			t.Errorf("got %q", got)
		}
	})
}
