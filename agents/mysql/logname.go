package mysql

import (
	"cmp"
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"systole/agents/nofollow"
)

// This file decides which binary log an instance writes. MariaDB keeps its position in that log, so a server that is
// given another one forgets what it has written, or claims what it lacks. DESIGN.md has the rules.

// defaultLog is in the data directory. Releases up to 1.2.0 gave it to every instance.
const defaultLog = "mysql-bin"

// binaryLog is the log of one data directory.
type binaryLog struct {
	// Stem is the name of its files without their numbers. It may be relative to the data directory.
	Stem string `json:"stem"`
	// Index replaces the configured index, unless it is "".
	Index string `json:"index,omitempty"`
}

// privateLog shares no file with another data directory.
var privateLog = binaryLog{Stem: defaultLog, Index: defaultLog + ".index"}

func (l binaryLog) options() []string {
	if l.Index == "" {
		return []string{"--log-bin=" + l.Stem}
	}
	return []string{"--log-bin=" + l.Stem, "--log-bin-index=" + l.Index}
}

// stem cuts the extension off a value of log-bin, as the server does.
func (d dialect) stem(name string) string {
	if d == mySQL {
		return strings.TrimSuffix(name, filepath.Ext(name))
	}
	dir, base := filepath.Split(name)
	base, _, _ = strings.Cut(base, ".")
	return dir + base
}

// isUsableStem is false for a directory, and for a name with a dot, for which MySQL would overwrite a single file.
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

// logIndex is the file that lists the binary logs.
func (s settings) logIndex(d dialect) string {
	return cmp.Or(indexFile(s["log-bin-index"]), d.stem(s["log-bin"])+".index")
}

// namedLogs are the stems that settings spell out. If there are two, the server takes the later option.
func (s settings) namedLogs(d dialect) (stems []string) {
	name := s["log-bin"]
	if name != "ON" && name != "OFF" && isUsableStem(d.stem(name)) {
		stems = append(stems, d.stem(name))
	}
	if base := s["log-basename"]; base != "" {
		stems = append(stems, base+"-bin")
	}
	return stems
}

// usersSettings are the settings without the agent's options.
func (s server) usersSettings(ctx context.Context) (settings, error) {
	s.clone = nil
	return s.settings(ctx)
}

// chooseLog finds the log of the data directory. joined says that this node has been an instance before.
func (s server) chooseLog(users settings, joined bool) binaryLog {
	if stem := s.parametersLog(); stem != "" {
		return binaryLog{Stem: stem}
	}
	record, isRecorded := s.readRecord()
	if !isRecorded {
		return s.firstLog(users, joined)
	}
	written := s.lastWritten(record.Stem)
	if written.IsZero() && record.binaryLog != privateLog { // its files were moved or deleted, or their disk is missing
		return binaryLog{Stem: s.latestLog([]string{s.usersLog(users), defaultLog})}
	}
	switch {
	case s.lastWritten(defaultLog).After(written): // an earlier release has run the server since
		return binaryLog{Stem: defaultLog}
	case s.hasOtherStamp(record):
		return privateLog
	}
	return record.binaryLog
}

// firstLog is for a data directory without a record.
func (s server) firstLog(users settings, joined bool) binaryLog {
	stem := s.usersLog(users)
	fromCluster := exists(filepath.Join(s.datadir, "systole"))
	defaultWritten := s.lastWritten(defaultLog)
	isLeftOver := !fromCluster && s.lastWritten(stem).After(defaultWritten)
	if !defaultWritten.IsZero() && !isLeftOver {
		return binaryLog{Stem: defaultLog}
	}
	isNewHere := fromCluster || joined || !exists(filepath.Join(s.datadir, "mysql"))
	isOfOtherData := isNewHere && s.outsideFiles(stem, users["log-bin-index"]) != nil
	if isOfOtherData || !s.mayWriteLog(stem) {
		return privateLog
	}
	return binaryLog{Stem: stem}
}

// parametersLog is the stem in additional_parameters, which outweigh the agent's options; "" if there is none.
func (s server) parametersLog() string {
	given := settings{}
	given.options(s.args)
	return s.latestLog(given.namedLogs(s.dialect))
}

// usersLog is the stem that the server had without the agent.
func (s server) usersLog(users settings) string {
	stems := users.namedLogs(s.dialect)
	switch name, isSet := users["log-bin"]; {
	case name == "OFF" && s.logFiles(name) != nil: // as a value, it is a name like any other
		stems = append(stems, name)
	case name == "ON", name == "" && (isSet || s.dialect == mySQL):
		stems = append(stems, s.listedLogs(users)...)
	}
	return cmp.Or(s.latestLog(stems), defaultLog)
}

// listedLogs are the stems in the indexes of binary logs. They show the name that a server has chosen by itself, which
// may have come from another pid file or host name.
func (s server) listedLogs(users settings) (stems []string) {
	indexes, _ := fs.Glob(os.DirFS(s.datadir), "*.index") // the pattern is valid
	if index := users["log-bin-index"]; index != "" {
		indexes = []string{indexFile(index)}
	}
	for _, index := range indexes {
		newest, err := s.newestListed(index)
		stem := strings.TrimPrefix(strings.TrimSuffix(newest, filepath.Ext(newest)), "./")
		base := filepath.Base(stem)
		isRelay := strings.Contains(base, "relay-bin") || base == filepath.Base(s.dialect.stem(users["relay-log"]))
		if err == nil && !isRelay && isUsableStem(stem) && !s.lastWritten(stem).IsZero() {
			stems = append(stems, stem)
		}
	}
	return stems
}

// newestListed is the last file in an index.
func (s server) newestListed(index string) (string, error) {
	text, err := nofollow.ReadFile(s.inData(index))
	names := strings.Split(strings.TrimSpace(string(text)), "\n")
	return names[len(names)-1], err
}

// latestLog is the stem that was written last, or else the first; "" if there is none.
func (s server) latestLog(stems []string) string {
	if len(stems) == 0 {
		return ""
	}
	return slices.MaxFunc(stems, func(a, b string) int { return s.lastWritten(a).Compare(s.lastWritten(b)) })
}

// lastWritten is zero for a log without files.
func (s server) lastWritten(stem string) (last time.Time) {
	for _, file := range s.logFiles(stem) {
		if info, err := os.Lstat(file); err == nil && info.ModTime().After(last) {
			last = info.ModTime()
		}
	}
	return last
}

// logFiles are the paths of a log's numbered files, and of its index and state.
func (s server) logFiles(stem string) (files []string) {
	if stem == "" {
		return nil
	}
	dir, base := filepath.Split(s.inData(stem))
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

// outsideFiles are the files of a log, and the indexes, that do not travel with the data directory.
func (s server) outsideFiles(stem string, indexes ...string) (files []string) {
	all := s.logFiles(stem)
	for _, index := range indexes {
		if index != "" {
			all = append(all, s.inData(indexFile(index)))
		}
	}
	for _, file := range all {
		if exists(file) && !same(filepath.Dir(file), s.datadir) && !slices.Contains(files, file) {
			files = append(files, file)
		}
	}
	return files
}

// mayWriteLog is false if a log has yet to be begun, in a directory that is missing or closed to the server.
func (s server) mayWriteLog(stem string) bool {
	dir := filepath.Dir(s.inData(stem))
	if s.logFiles(stem) != nil || same(dir, s.datadir) {
		return true
	}
	owner, err := s.owner()
	return err == nil && owner.mayWrite(dir)
}

// settleLog gives a server that is about to be launched its log, and returns the settings that it then has.
func (r *replica) settleLog(ctx context.Context, joined bool) (settings, error) {
	users, err := r.usersSettings(ctx)
	if err != nil {
		return nil, err
	}
	chosen := r.chooseLog(users, joined)
	if err := r.makeReady(ctx); err != nil { // a new database needs an empty directory
		return nil, err
	}
	if err := r.recordLog(chosen); err != nil {
		return nil, err
	}
	if named := r.latestLog(users.namedLogs(r.dialect)); named != "" && r.inData(named) != r.inData(chosen.Stem) {
		r.log.Info("this data directory keeps another binary log than the configured one", "file", r.inData(chosen.Stem))
	}
	r.args = slices.DeleteFunc(slices.Clone(r.args), func(arg string) bool { // these would take the name away again
		return arg == "--log-bin" || arg == "--log_bin"
	})
	r.clone = slices.DeleteFunc(r.clone, func(arg string) bool { return strings.HasPrefix(arg, "--log-bin=") })
	r.clone = append(r.clone, chosen.options()...)
	return r.settings(ctx)
}
