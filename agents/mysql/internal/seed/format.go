package seed

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/optionfile"
)

// This file decides whether a server's settings fit a copy, and how much room the server needs beside it.

const (
	pageSize     = "innodb-page-size"
	lowerCase    = "lower-case-table-names"
	dataFilePath = "innodb-data-file-path"
	tempFilePath = "innodb-temp-data-file-path"
)

// Format is what a server must be set to in order to open some data.
type Format struct {
	PageSize int64
	// LowerCase means that the names of tables are stored in lower case.
	LowerCase bool
	// System has the files of the system tablespace. In an offer, their sizes are the real ones.
	System []SpaceFile
}

// SpaceFile is one file of a tablespace.
type SpaceFile struct {
	Name  string
	Size  int64
	Grows bool
}

func (f SpaceFile) String() string { return fmt.Sprintf("%s:%dM", f.Name, f.Size>>20) }

func formatOf(set optionfile.Settings) Format {
	return Format{
		PageSize:  cmp.Or(parseSize(set[pageSize]), 16<<10),
		LowerCase: optionfile.Normalize(set[lowerCase]) == "ON",
		System:    systemFiles(set),
	}
}

// mismatch returns the option that keeps a server with format f from opening data, and the value that data needs; or "".
func (f Format) mismatch(data Format) (name, value string) {
	opens := func(own, file SpaceFile) bool { // the configured file own matches the data's file
		sizeFits := own.Size>>20 == file.Size>>20 || own.Grows && own.Size < file.Size // compared in whole MiB, as configured
		return filepath.Base(own.Name) == filepath.Base(file.Name) && sizeFits
	}
	switch {
	case f.PageSize != data.PageSize:
		return pageSize, fmt.Sprint(data.PageSize)
	case f.LowerCase && !data.LowerCase:
		return lowerCase, "0"
	case !f.LowerCase && data.LowerCase:
		return lowerCase, "1"
	case !slices.EqualFunc(f.System, data.System, opens):
		return dataFilePath, fmt.Sprint(data.System)
	}
	return "", ""
}

func systemFiles(set optionfile.Settings) []SpaceFile {
	return parseSpace(cmp.Or(set[dataFilePath], "ibdata1:12M:autoextend"))
}

func temporaryFiles(set optionfile.Settings) []SpaceFile {
	return parseSpace(cmp.Or(set[tempFilePath], "ibtmp1:12M:autoextend"))
}

// parseSpace reads a list such as "ibdata1:1G;ibdata2:12M:autoextend:max:5G".
func parseSpace(text string) (files []SpaceFile) {
	for file := range strings.SplitSeq(strings.TrimSuffix(text, ";"), ";") {
		name, rest, _ := strings.Cut(file, ":")
		size, rest, _ := strings.Cut(rest, ":")
		files = append(files, SpaceFile{Name: name, Size: parseSize(size), Grows: strings.Contains(rest, "autoextend")})
	}
	return files
}

// parseSize reads a number with an optional unit, of which only the first letter counts. It is 0 for other text.
func parseSize(text string) int64 {
	const most = 1 << 50 // so that sums cannot overflow
	unit := strings.TrimLeft(text, "0123456789")
	n, _ := strconv.ParseInt(strings.TrimSuffix(text, unit), 10, 64)
	shift := 0
	if unit != "" {
		shift = 10 * (1 + strings.Index("KMGT", strings.ToUpper(unit[:1])))
	}
	return min(n, most>>shift) << shift
}

// demand is disk space that a server allocates at its first start on a copy, and the option that sets its size.
type demand struct {
	option string
	bytes  int64
}

// redoLog returns the space for the redo log. The defaults are those of MariaDB 10.6 and MySQL 8.4.
func redoLog(set optionfile.Settings, d dialect.Dialect) demand {
	const fileSize, capacity = "innodb-log-file-size", "innodb-redo-log-capacity"
	switch size := parseSize(set[fileSize]); {
	case d == dialect.MariaDB:
		return demand{fileSize, cmp.Or(size, 96<<20)}
	case size > 0 && set[capacity] == "":
		return demand{fileSize, size * min(cmp.Or(parseSize(set["innodb-log-files-in-group"]), 2), 100)}
	}
	return demand{capacity, cmp.Or(parseSize(set[capacity]), 100<<20)}
}
