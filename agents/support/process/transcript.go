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

// Transcript captures the first output of a daemon, which explains an early exit. It is a memfd of fixed size: unlike a
// pipe it needs no reader, so the daemon can outlive this program.
type Transcript struct{ file *os.File }

// NewTranscript returns an empty transcript, which the caller must close.
func NewTranscript() (*Transcript, error) {
	fd, err := unix.MemfdCreate("output", unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING)
	if err != nil {
		return nil, fmt.Errorf("cannot create a file for a program's output: %w", err)
	}
	file := os.NewFile(uintptr(fd), "output")
	err = file.Truncate(MaxStderr)
	if _, sealErr := unix.FcntlInt(uintptr(fd), unix.F_ADD_SEALS, unix.F_SEAL_GROW); err != nil || sealErr != nil {
		file.Close()
		return nil, fmt.Errorf("cannot create a file for a program's output: %w", errors.Join(err, sealErr))
	}
	return &Transcript{file}, nil
}

// Close releases it; the daemon may go on writing.
func (t *Transcript) Close() { t.file.Close() }

// Text returns the end of what was written, in one line.
func (t *Transcript) Text() string {
	output, _ := io.ReadAll(io.NewSectionReader(t.file, 0, MaxStderr))
	return strings.ReplaceAll(Exit{Stderr: bytes.TrimRight(output, "\x00")}.Text(), "\n", "; ")
}
