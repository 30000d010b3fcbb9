package binlog

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/disk"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/support/nofollow"
)

// This file chooses the binary log with which the server is launched. MariaDB derives its replication position from that log.
// With a new log it forgets its own writes, and with the log of another data directory it claims transactions that it lacks. So
// the agent records the log of each launch in the data directory (see [Record]), and reuses that log whenever it can.

// Log names the binary log of one data directory.
type Log struct {
	// Stem is the path of the log's files without their numbers: "mysql-bin" for mysql-bin.000001. It may be relative.
	Stem string `json:"stem"`
	// Index is the file that lists the log's files. With "", the configured log-bin-index applies.
	Index string `json:"index,omitempty"`
}

// privateLog is the fallback. Its files and index are all inside the data directory, so no other data can have used them.
var privateLog = Log{Stem: optionfile.DefaultLog, Index: optionfile.DefaultLog + ".index"}

// Options returns the command-line options that make a server write this log.
func (l Log) Options() []string {
	if l.Index == "" {
		return []string{"--log-bin=" + l.Stem}
	}
	return []string{"--log-bin=" + l.Stem, "--log-bin-index=" + l.Index}
}

// stemOf cuts the extension off a value of log-bin, as the server does.
func stemOf(d dialect.Dialect, name string) string {
	if d == dialect.MySQL {
		return strings.TrimSuffix(name, filepath.Ext(name))
	}
	dir, base := filepath.Split(name)
	base, _, _ = strings.Cut(base, ".")
	return dir + base
}

// isUsableStem reports whether stem can name a log. A directory cannot, nor a name with a dot: MySQL would reuse one file.
func isUsableStem(stem string) bool {
	_, base := filepath.Split(stem)
	return base != "" && !strings.Contains(base, ".")
}

// indexFile completes a value of log-bin-index, as the server does.
func indexFile(value string) string {
	if value == "" || filepath.Ext(value) != "" {
		return value
	}
	return value + ".index"
}

// logIndex returns the file that lists the binary logs.
func logIndex(s optionfile.Settings, d dialect.Dialect) string {
	return cmp.Or(indexFile(s["log-bin-index"]), stemOf(d, s["log-bin"])+".index")
}

// NamedLogs returns the stems that the options log-bin and log-basename name: none, one or two.
func NamedLogs(s optionfile.Settings, d dialect.Dialect) (stems []string) {
	name := s["log-bin"]
	if name != "ON" && name != "OFF" && isUsableStem(stemOf(d, name)) {
		stems = append(stems, stemOf(d, name))
	}
	if base := s["log-basename"]; base != "" {
		stems = append(stems, base+"-bin")
	}
	return stems
}

// Choose returns the log for the next launch. users are the settings that the user has configured, without the agent's options.
// joined means that this node has been an instance of the clone before.
func (s Store) Choose(users optionfile.Settings, joined bool) Log {
	if stem := s.parametersLog(); stem != "" {
		return Log{Stem: stem}
	}
	record, isRecorded := s.ReadRecord()
	if !isRecorded {
		return s.firstLog(users, joined)
	}
	written := s.lastWritten(record.Stem)
	switch {
	case written.IsZero() && record.Log != privateLog: // the recorded log was moved or deleted, or its disk is not mounted
		return Log{Stem: s.LatestLog([]string{s.usersLog(users), optionfile.DefaultLog})}
	case s.lastWritten(optionfile.DefaultLog).After(written): // after a downgrade: Systole up to 1.2.0 always uses DefaultLog
		return Log{Stem: optionfile.DefaultLog}
	case s.usedByOtherData(record): // for example, the data directory was restored from a backup, and the log was not
		return privateLog
	}
	return record.Log
}

// firstLog chooses the log of a data directory that has no [Record] yet. It prefers the log that the data was last used with.
func (s Store) firstLog(users optionfile.Settings, joined bool) Log {
	stem := s.usersLog(users)
	wasInCluster := disk.Exists(filepath.Join(s.DataDir, "systole")) // the agent's own schema
	// Keep an existing DefaultLog, unless the server has only run outside the cluster and wrote the user's log more recently.
	defaultWritten := s.lastWritten(optionfile.DefaultLog)
	defaultIsObsolete := !wasInCluster && s.lastWritten(stem).After(defaultWritten)
	if !defaultWritten.IsZero() && !defaultIsObsolete {
		return Log{Stem: optionfile.DefaultLog}
	}
	// If the data directory is empty or was copied here, log files outside it were written for the data that it replaces.
	dataIsNewHere := wasInCluster || joined || !disk.Exists(filepath.Join(s.DataDir, "mysql"))
	logIsOfOtherData := dataIsNewHere && s.outsideFiles(stem, users["log-bin-index"]) != nil
	if logIsOfOtherData || !s.mayWriteLog(stem) {
		return privateLog
	}
	return Log{Stem: stem}
}

// parametersLog returns the stem in additional_parameters, which override the agent's options; "" if there is none.
func (s Store) parametersLog() string {
	given := optionfile.Settings{}
	given.AddArgs(s.Args)
	return s.LatestLog(NamedLogs(given, s.Dialect))
}

// usersLog returns the stem that the server would use without the agent's options, or DefaultLog if there is none.
func (s Store) usersLog(users optionfile.Settings) string {
	stems := NamedLogs(users, s.Dialect)
	switch name, isSet := users["log-bin"]; {
	case name == "OFF" && s.logFiles(name) != nil: // log-bin=OFF does not disable the log: it names the files OFF.000001
		stems = append(stems, name)
	case name == "ON", name == "" && (isSet || s.Dialect == dialect.MySQL): // logging is on, and the server has chosen the name
		stems = append(stems, s.listedLogs(users)...)
	}
	return cmp.Or(s.LatestLog(stems), optionfile.DefaultLog)
}

// listedLogs returns the stems of the binary logs that the index files list. A name that the server has chosen by itself cannot
// be computed, because it derives from the pid file or host name of that time.
func (s Store) listedLogs(users optionfile.Settings) (stems []string) {
	indexes, _ := fs.Glob(os.DirFS(s.DataDir), "*.index") // the pattern is valid
	if index := users["log-bin-index"]; index != "" {
		indexes = []string{indexFile(index)}
	}
	for _, index := range indexes {
		newest, err := s.newestListed(index)
		stem := strings.TrimPrefix(strings.TrimSuffix(newest, filepath.Ext(newest)), "./")
		base := filepath.Base(stem)
		isRelay := strings.Contains(base, "relay-bin") || base == filepath.Base(stemOf(s.Dialect, users["relay-log"]))
		if err == nil && !isRelay && isUsableStem(stem) && !s.lastWritten(stem).IsZero() {
			stems = append(stems, stem)
		}
	}
	return stems
}

// newestListed returns the last file in an index.
func (s Store) newestListed(index string) (string, error) {
	text, err := nofollow.ReadFile(s.InData(index))
	names := strings.Split(strings.TrimSpace(string(text)), "\n")
	return names[len(names)-1], err
}

// LatestLog returns the stem whose files were modified last, or the first stem if none has files; "" if stems is empty.
func (s Store) LatestLog(stems []string) string {
	if len(stems) == 0 {
		return ""
	}
	return slices.MaxFunc(stems, func(a, b string) int { return s.lastWritten(a).Compare(s.lastWritten(b)) })
}

// lastWritten returns when a log was last modified; zero if it has no files.
func (s Store) lastWritten(stem string) (last time.Time) {
	for _, file := range s.logFiles(stem) {
		if info, err := os.Lstat(file); err == nil && info.ModTime().After(last) {
			last = info.ModTime()
		}
	}
	return last
}

// logFiles returns the paths of a log's numbered files, and of its index and state.
func (s Store) logFiles(stem string) (files []string) {
	if stem == "" {
		return nil
	}
	dir, base := filepath.Split(s.InData(stem))
	entries, _ := os.ReadDir(dir) // the server reports what is wrong with it
	for _, e := range entries {
		suffix, matches := strings.CutPrefix(strings.TrimSuffix(e.Name(), ".idx"), base+".")
		isNumber := suffix != "" && strings.Trim(suffix, "0123456789") == ""
		if matches && (isNumber || suffix == "index" || suffix == "state") {
			files = append(files, dir+e.Name())
		}
	}
	return files
}

// outsideFiles returns those files of a log, and those of the given indexes, that exist and are not directly in DataDir.
func (s Store) outsideFiles(stem string, indexes ...string) (files []string) {
	all := s.logFiles(stem)
	for _, index := range indexes {
		if index != "" {
			all = append(all, s.InData(indexFile(index)))
		}
	}
	for _, file := range all {
		if disk.Exists(file) && !disk.Same(filepath.Dir(file), s.DataDir) && !slices.Contains(files, file) {
			files = append(files, file)
		}
	}
	return files
}

// mayWriteLog reports whether a log exists already, or the server can create it in its directory.
func (s Store) mayWriteLog(stem string) bool {
	dir := filepath.Dir(s.InData(stem))
	if s.logFiles(stem) != nil || disk.Same(dir, s.DataDir) {
		return true
	}
	owner, err := s.Owner()
	return err == nil && owner.MayWrite(dir)
}
