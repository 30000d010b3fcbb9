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
	"systole/agents/nofollow"
)

// This file decides which binary log an instance writes. MariaDB keeps its position in that log, so a server that is
// given another one forgets what it has written, or claims what it lacks. DESIGN.md has the rules.

// Log names the binary log of one data directory.
type Log struct {
	// Stem is the name of its files without their numbers. It may be relative to the data directory.
	Stem string `json:"stem"`
	// Index replaces the configured index, unless it is "".
	Index string `json:"index,omitempty"`
}

// privateLog shares no file with another data directory.
var privateLog = Log{Stem: optionfile.DefaultLog, Index: optionfile.DefaultLog + ".index"}

// Options make a server write this log.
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

// NamedLogs returns the stems that log-bin and log-basename name. If there are two, the server takes the later option.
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

// Choose returns the log for the next launch. users are the settings without the agent's options. joined means that
// this node has been an instance before.
func (s Store) Choose(users optionfile.Settings, joined bool) Log {
	if stem := s.parametersLog(); stem != "" {
		return Log{Stem: stem}
	}
	record, isRecorded := s.ReadRecord()
	if !isRecorded {
		return s.firstLog(users, joined)
	}
	written := s.lastWritten(record.Stem)
	if written.IsZero() && record.Log != privateLog { // its files were moved or deleted, or their disk is missing
		return Log{Stem: s.LatestLog([]string{s.usersLog(users), optionfile.DefaultLog})}
	}
	switch {
	case s.lastWritten(optionfile.DefaultLog).After(written): // an earlier release has run the server since
		return Log{Stem: optionfile.DefaultLog}
	case s.hasOtherStamp(record):
		return privateLog
	}
	return record.Log
}

// firstLog chooses the log of a data directory that has no [Record] yet.
func (s Store) firstLog(users optionfile.Settings, joined bool) Log {
	stem := s.usersLog(users)
	fromCluster := disk.Exists(filepath.Join(s.DataDir, "systole"))
	defaultWritten := s.lastWritten(optionfile.DefaultLog)
	isLeftOver := !fromCluster && s.lastWritten(stem).After(defaultWritten)
	if !defaultWritten.IsZero() && !isLeftOver {
		return Log{Stem: optionfile.DefaultLog}
	}
	isNewHere := fromCluster || joined || !disk.Exists(filepath.Join(s.DataDir, "mysql"))
	isOfOtherData := isNewHere && s.outsideFiles(stem, users["log-bin-index"]) != nil
	if isOfOtherData || !s.mayWriteLog(stem) {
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

// usersLog returns the stem that the server had without the agent.
func (s Store) usersLog(users optionfile.Settings) string {
	stems := NamedLogs(users, s.Dialect)
	switch name, isSet := users["log-bin"]; {
	case name == "OFF" && s.logFiles(name) != nil: // as a value, it is a name like any other
		stems = append(stems, name)
	case name == "ON", name == "" && (isSet || s.Dialect == dialect.MySQL):
		stems = append(stems, s.listedLogs(users)...)
	}
	return cmp.Or(s.LatestLog(stems), optionfile.DefaultLog)
}

// listedLogs returns the stems in the indexes of binary logs. They show the name that a server has chosen by itself, which
// may have come from another pid file or host name.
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

// LatestLog returns the stem that was written last, or else the first; "" if there is none.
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

// outsideFiles returns the files of a log, and the indexes, that do not travel with the data directory.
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
