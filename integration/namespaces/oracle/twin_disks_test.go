package oracle

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// This file reads what a side's machines have on their disks, whether they run or not.

const (
	jobLogs    = "/var/log/jobs/*"
	requestLog = "/var/log/shop/requests"
	backupDir  = "/var/backups"
)

// files returns the paths that match a pattern on any of the machines.
func (s *side) files(pattern string) (all []string) {
	for _, m := range s.machines {
		found, err := filepath.Glob(m.root + pattern)
		must(s.t, err)
		all = append(all, found...)
	}
	return all
}

// logs returns the lines of some logs by their name, from all machines.
func (s *side) logs(pattern string) map[string][]string {
	lines := map[string][]string{}
	for _, path := range s.files(pattern) {
		text, err := os.ReadFile(path)
		must(s.t, err)
		for line := range strings.Lines(string(text)) {
			lines[filepath.Base(path)] = append(lines[filepath.Base(path)], strings.TrimSpace(line))
		}
	}
	return lines
}

func (s *side) clearLogs() {
	for _, path := range slices.Concat(s.files(jobLogs), s.files(requestLog)) {
		must(s.t, os.Remove(path))
	}
}

// backupFiles returns the regular files in the backup directories, sorted on each machine.
func (s *side) backupFiles() (all []string) {
	for _, dir := range s.files(backupDir) {
		must(s.t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.Type().IsRegular() {
				all = append(all, path)
			}
			return err
		}))
	}
	return all
}

// copies returns the newest order of each backup that has the shop's data.
func (s *side) copies() (all []string) {
	for _, path := range s.backupFiles() {
		orders, err := ordersIn(path)
		must(s.t, err)
		if lines := strings.Split(strings.TrimSpace(orders), "\n"); orders != "" {
			all = append(all, lines[len(lines)-1])
		}
	}
	return all
}

// ordersIn returns the shop's orders if a file is their copy, or an archive with them.
func ordersIn(path string) (string, error) {
	const name = "/data/orders"
	if strings.HasSuffix(path, name) {
		text, err := os.ReadFile(path)
		return string(text), err
	}
	if !strings.HasSuffix(path, ".tar.gz") {
		return "", nil
	}
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	unpacked, err := gzip.NewReader(f)
	if err != nil {
		return "", err
	}
	for archive := tar.NewReader(unpacked); ; {
		switch header, err := archive.Next(); {
		case errors.Is(err, io.EOF):
			return "", nil
		case err != nil:
			return "", err
		case strings.HasSuffix(header.Name, name):
			text, err := io.ReadAll(archive)
			return string(text), err
		}
	}
}

// ageBackups makes each archive a day older, in its name and its modification time. The oldest goes first, and so makes room.
func (s *side) ageBackups() {
	for _, path := range s.backupFiles() {
		if older := dayEarlier(filepath.Base(path)); older != filepath.Base(path) {
			info, err := os.Stat(path)
			must(s.t, err)
			must(s.t, os.Chtimes(path, time.Time{}, info.ModTime().AddDate(0, 0, -1)))
			must(s.t, os.Rename(path, filepath.Join(filepath.Dir(path), older)))
		}
	}
}

var eightDigits = regexp.MustCompile(`\b\d{8}\b`)

// dayEarlier changes the dates in a file's name.
func dayEarlier(name string) string {
	const date = "20060102"
	return eightDigits.ReplaceAllStringFunc(name, func(digits string) string {
		day, err := time.Parse(date, digits)
		if err != nil {
			return digits
		}
		return day.AddDate(0, 0, -1).Format(date)
	})
}

// flushes returns how many flushes the disk with the data has completed, or 0 if the side has no such disk.
func (s *side) flushes() int {
	if s.disk == "" {
		return 0
	}
	stat, err := os.ReadFile("/sys/class/block/" + filepath.Base(s.disk) + "/stat")
	must(s.t, err)
	const field = 15 // see Documentation/block/stat.rst in Linux
	n, err := strconv.Atoi(strings.Fields(string(stat))[field])
	must(s.t, err)
	return n
}
