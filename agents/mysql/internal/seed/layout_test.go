package seed

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/optionfile"
)

func seederWith(t *testing.T, names ...string) *Seeder {
	dir, files := t.TempDir(), fstest.MapFS{}
	for _, name := range names {
		files[name] = &fstest.MapFile{Data: []byte("x")}
	}
	if err := errors.Join(os.CopyFS(dir+"/real", files), os.Symlink("real", dir+"/data")); err != nil {
		t.Fatal(err)
	}
	return &Seeder{Server: &dbserver.Server{DataDir: dir + "/data", ErrorLog: dir + "/real/log/error", User: "nobody"}}
}

func TestMachineFilesStay(t *testing.T) {
	s := seederWith(t, "log/error", "ssl/key", "secret", "tmp/#sql1.frm", "logs/b.000001", "keyring", "keyrings/t.frm")
	got, err := s.keptNames(optionfile.Settings{
		"ssl-key": "ssl/key", "file-key-management-filekey": "FILE:secret", "tmpdir": "/tmp:tmp", "log-bin": "logs/b",
		"relay-log": "relay", "secure-file-priv": s.Server.DataDir,
	})
	if want := strings.Fields("keyring log logs secret ssl tmp"); err != nil || !slices.Equal(got, want) {
		t.Errorf("%q, %v; want %q", got, err, want)
	}
}

func TestOnlyForeignDirectoriesAreLeftOut(t *testing.T) {
	names := []string{"lost+found/1", "shop/t.frm", "empty/db.opt", "shop.t/x", "old shop/x"}
	s := seederWith(t, names...)
	for _, dir := range s.Server.SchemaDirectories() {
		os.Chmod(dir, 0o700)
	}
	if got, err := s.foreignDirs(); err != nil || !slices.Equal(got, []string{"lost+found"}) {
		t.Errorf("%q, %v", got, err)
	}
}

func TestSizeFollowsLinksAndOmitsLogs(t *testing.T) {
	s := seederWith(t, "ibdata1", "undo001", "far/away/t.ibd", "ib_logfile0", "slow.log", "dumps/all.sql")
	os.Symlink("far/away", s.inData("shop"))
	if got, err := s.dataSize(nil); got != 3 || err != nil {
		t.Errorf("%d, %v", got, err)
	}
}

func TestSystemTablespaceMustFit(t *testing.T) {
	data := formatOf(optionfile.Settings{dataFilePath: "ibdata1:76M", pageSize: "16384"})
	for value, fits := range map[string]bool{
		"": true, "ibdata1:76m": true, "ibdata1:10M:autoextend:max:1G": true,
		"ibdata1:12M": false, "ibdata1:1G:autoextend": false, "other:76M": false, "ibdata1:76M;ibdata2:1M": false,
	} {
		if name, _ := formatOf(optionfile.Settings{dataFilePath: value, pageSize: "16k"}).mismatch(data); (name == "") != fits {
			t.Errorf("%q: the misfit is %q", value, name)
		}
	}
}

func TestLastWordsKeepTheCause(t *testing.T) {
	got := summarizeErrors("[00] 2025-01-01 10:00:00 Streaming ./a/error.ibd\nCan't open dir ./x\n" +
		"[00] 2025-01-01 10:00:00 it failed with error Generic error\nStopping\n")
	if want := "Can't open dir ./x; it failed with error Generic error"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func FuzzParseSpace(f *testing.F) {
	f.Add("a:99999999999T;b:12M:autoextend")
	f.Fuzz(func(t *testing.T, text string) {
		if slices.ContainsFunc(parseSpace(text), func(file SpaceFile) bool { return file.Size < 0 }) {
			t.Error("a size is negative")
		}
	})
}

func FuzzLastWords(f *testing.F) {
	f.Add("a\nerror: b\n")
	f.Fuzz(func(t *testing.T, text string) {
		if got := summarizeErrors(text); got == "" || strings.Contains(got, "\n") {
			t.Errorf("%q", got)
		}
	})
}
