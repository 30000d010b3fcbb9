package seed

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"systole/agents/mysql/internal/disk"
	"systole/agents/mysql/internal/optionfile"
)

// This file finds out where a server's files are, and which of them are data.

// machineOptions name files and directories that belong to the machine, and so are not part of a copy.
var machineOptions = []string{
	"tmpdir", "innodb-tmpdir", "slave-load-tmpdir", "replica-load-tmpdir", "secure-file-priv", "plugin-dir", "init-file",
	"general-log-file", "slow-query-log-file", "log-slow-query-file", "server-audit-file-path", "audit-log-file",
	"ssl-ca", "ssl-capath", "ssl-cert", "ssl-key", "ssl-crl", "ssl-crlpath", "admin-ssl-ca", "admin-ssl-cert",
	"admin-ssl-key", "file-key-management-filename", "file-key-management-filekey", "ft-stopword-file",
	"caching-sha2-password-private-key-path", "caching-sha2-password-public-key-path", "mysqlx-socket",
}

// infoOptions name the files in which a replica stores its replication position.
var infoOptions = []string{"master-info-file", "relay-log-info-file"}

// logOptions name log files that are replaced with the data. Their directories must stay, as the server does not create them.
var logOptions = append([]string{"log-bin", "log-bin-index", "relay-log", "relay-log-index"}, infoOptions...)

func (s *Seeder) inData(path string) string { return s.Server.Logs().InData(path) }

// outsideFiles lists the files that belong to the data, but are not directly in the data directory.
func (s *Seeder) outsideFiles(set optionfile.Settings) []string {
	files := s.Server.Logs().Outside(set)
	for _, p := range s.places(set) {
		files = append(files, p.pathsFor(p.dir)...)
	}
	for _, name := range infoOptions {
		file := s.inData(set[name])
		if set[name] != "" && disk.Exists(file) && !disk.Same(filepath.Dir(file), s.Server.DataDir) {
			files = append(files, file)
		}
	}
	return files
}

// keptNames lists the entries of the data directory that must stay when a copy replaces the data, such as a mount point. It fails
// if such an entry contains tables, either in the data directory or in one of the directories copies.
func (s *Seeder) keptNames(set optionfile.Settings, copies ...string) ([]string, error) {
	reasons := map[string]string{}
	for path, setting := range s.machinePaths(set) {
		if name := s.entryOf(path); name != "" {
			reasons[name] = "is used for " + optionfile.VariableName(setting)
		}
	}
	entries, err := os.ReadDir(s.Server.DataDir)
	for _, e := range entries {
		switch path := s.inData(e.Name()); {
		case e.IsDir() && isMountPoint(path):
			reasons[e.Name()] = "is a mount point"
		case strings.Contains(e.Name(), "keyring") && e.Type().IsRegular():
			reasons[e.Name()] = "is a keyring"
		}
	}
	names := slices.Sorted(maps.Keys(reasons))
	for _, name := range names {
		hasData := func(dir string) bool { return hasDataFiles(filepath.Join(dir, name)) }
		if hasData(s.Server.DataDir) || slices.ContainsFunc(copies, hasData) {
			return nil, fmt.Errorf("%s on %s %s, so a copy cannot replace the data in it; "+
				"change that, or restore a backup of the primary by hand", s.inData(name), s.Node, reasons[name])
		}
	}
	return names, err
}

// machinePaths returns the paths that the server expects to find, each with a setting that names it.
func (s *Seeder) machinePaths(set optionfile.Settings) map[string]string {
	paths := map[string]string{
		s.Server.ErrorLog: "log-error", s.Server.PIDFile: "pid-file", s.Server.Socket: "socket", s.Server.Config: "config",
	}
	for _, name := range machineOptions {
		for path := range strings.SplitSeq(strings.TrimPrefix(set[name], "FILE:"), ":") {
			if path != "" && disk.Exists(s.inData(path)) {
				paths[path] = name
			}
		}
	}
	for _, name := range logOptions {
		paths[filepath.Dir(set[name])] = name
	}
	for _, file := range s.outsideFiles(set) {
		paths[filepath.Dir(file)] = "log-bin"
	}
	for _, p := range s.places(set) {
		paths[p.dir] = p.option
	}
	for _, file := range temporaryFiles(set) {
		paths[filepath.Dir(file.Name)] = tempFilePath
	}
	return paths
}

// entryOf returns the entry of the data directory that contains path, such as "a" for DATADIR/a/b; "" if there is none.
func (s *Seeder) entryOf(path string) string {
	for path = filepath.Clean(s.inData(path)); path != filepath.Dir(path); path = filepath.Dir(path) {
		if disk.Same(filepath.Dir(path), s.Server.DataDir) {
			return filepath.Base(path)
		}
	}
	return ""
}

// hasDataFiles reports whether a directory has files of non-temporary tables, or of MySQL's redo log.
func hasDataFiles(dir string) bool {
	files, _ := os.ReadDir(dir) // it may be missing, or no directory
	return slices.ContainsFunc(files, func(f os.DirEntry) bool {
		isTable := slices.Contains([]string{".frm", ".ibd", ".sdi"}, filepath.Ext(f.Name()))
		return isTable && !strings.HasPrefix(f.Name(), "#sql") || strings.HasPrefix(f.Name(), "#ib_redo")
	})
}

// foreignDirs lists directories such as lost+found, which are no databases and on which mariadb-backup would fail.
func (s *Seeder) foreignDirs() (names []string, err error) {
	owner, err := s.Server.Owner()
	if err != nil {
		return nil, err
	}
	for _, dir := range s.Server.SchemaDirectories() {
		info, err := os.Stat(dir)
		if err != nil || !info.IsDir() || owner.MayList(info) {
			continue
		}
		isDatabase := hasDataFiles(dir) || disk.Exists(filepath.Join(dir, "db.opt")) // then an ACL must be admitting the server
		isOneWord := !strings.ContainsAny(filepath.Base(dir), ". \t")                // else --databases-exclude would misread the name
		if !isDatabase && isOneWord {
			names = append(names, filepath.Base(dir))
		}
	}
	return names, nil
}
