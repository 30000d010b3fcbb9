package report

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"
)

const journalTimeout = 20 * time.Second

// DaemonLog returns the log of the daemon that calls it: the journal, or the file that its standard error goes to.
func DaemonLog(ctx context.Context, s Span, limit int) ([]byte, error) {
	if path, err := os.Readlink("/proc/self/fd/2"); err == nil && strings.HasPrefix(path, "/") {
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
			return fileTail(path, limit)
		}
	}
	journalctl, err := exec.LookPath("journalctl")
	if err != nil {
		return nil, errors.New("this machine has no journal, and the daemon does not log to a file")
	}
	ctx, cancel := context.WithTimeout(ctx, journalTimeout)
	defer cancel()
	at := func(t time.Time) string { return fmt.Sprintf("@%d", t.Unix()) }
	cmd := exec.CommandContext(ctx, journalctl, "--unit=systoled", "--since="+at(s.From), "--until="+at(s.To.Add(time.Second)), "--output=short-iso-precise", "--no-pager", "--quiet")
	out := &tail{limit: limit}
	var stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = out, &stderr
	if err := cmd.Run(); err != nil {
		return out.data(), fmt.Errorf("journalctl: %w: %s", err, strings.TrimSpace(stderr.String()))
	}
	return out.data(), nil
}

// fileTail returns the last limit bytes of a log file. It does not filter by time.
func fileTail(path string, limit int) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.Size() > int64(limit) {
		if _, err := f.Seek(-int64(limit), io.SeekEnd); err != nil {
			return nil, err
		}
	}
	return io.ReadAll(io.LimitReader(f, int64(limit)))
}

// tail keeps the last bytes that are written.
type tail struct {
	limit int
	b     []byte
}

func (t *tail) Write(p []byte) (int, error) {
	t.b = append(t.b, p...)
	if len(t.b) > 2*t.limit {
		t.b = append([]byte(nil), t.data()...)
	}
	return len(p), nil
}

func (t *tail) data() []byte { return t.b[max(0, len(t.b)-t.limit):] }
