package process

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// Transcript is the first output of a daemon, which says why it ended at once. It is a file in memory that cannot grow: unlike a pipe it
// needs no reader, so the daemon outlives this program.
type Transcript struct{ file *os.File }

// NewTranscript makes an empty one.
func NewTranscript() (*Transcript, error) {
	fd, err := unix.MemfdCreate("output", unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING)
	if err != nil {
		return nil, fmt.Errorf("file for a program's output: %w", err)
	}
	file := os.NewFile(uintptr(fd), "output")
	err = file.Truncate(MaxStderr)
	if _, sealed := unix.FcntlInt(uintptr(fd), unix.F_ADD_SEALS, unix.F_SEAL_GROW); err != nil || sealed != nil {
		file.Close()
		return nil, fmt.Errorf("file for a program's output: %w", errors.Join(err, sealed))
	}
	return &Transcript{file}, nil
}

// Close releases it; the daemon may go on writing.
func (t *Transcript) Close() { t.file.Close() }

// Text is the end of what was written, in one line.
func (t *Transcript) Text() string {
	said, _ := io.ReadAll(io.NewSectionReader(t.file, 0, MaxStderr))
	return strings.ReplaceAll(Exit{Stderr: bytes.TrimRight(said, "\x00")}.Text(), "\n", "; ")
}

// Complaint is the line of the standard error that says why a program failed.
func (e Exit) Complaint() string {
	if line, found := Gravest(string(e.Stderr)); found {
		return line
	}
	var said []string
	for line := range strings.Lines(string(e.Stderr)) {
		line = strings.TrimSpace(line)
		if line == "" || strings.Contains(line, "warn]") || strings.Contains(line, "notice]") || strings.HasPrefix(line, noServerName) {
			continue
		}
		if said = append(said, line); !strings.HasSuffix(line, ":") { // else it goes on in the next line
			break
		}
	}
	if said == nil {
		return "it said nothing"
	}
	return strings.ToValidUTF8(strings.Join(said, " "), "?")
}

// noServerName begins a warning of Apache's that has no level.
const noServerName = "AH00558:"

// Gravest is the first line of the gravest level in a log of nginx, Apache or php-fpm: what follows are consequences.
func Gravest(log string) (line string, found bool) {
	for _, level := range []string{"emerg]", "alert]", "crit]", "ALERT:", "ERROR:", "error]"} {
		for line := range strings.Lines(log) {
			if strings.Contains(line, level) {
				return strings.ToValidUTF8(strings.TrimSpace(line), "?"), true
			}
		}
	}
	return "", false
}
