package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/term"

	"systole/crm/config/redact"
	"systole/crm/consensus/wake"
	"systole/crm/service/events"
	"systole/crm/view/display"
	"systole/resources"
)

// newLog returns the daemon's logger, in text or JSON format. Lines for the journal have a priority prefix, and in text
// format no time.
func newLog(w io.Writer, format string, level slog.Level) *slog.Logger {
	f, _ := w.(*os.File)
	journal := f != nil && inJournal(f, os.Getenv("JOURNAL_STREAM"))
	if format == "" || format == "auto" {
		format = "json"
		if journal || f != nil && term.IsTerminal(int(f.Fd())) {
			format = "text"
		}
	}
	out := &logWriter{w: w, journal: journal}
	if format == "text" {
		out.head = func(r slog.Record) string {
			if journal {
				return r.Message
			}
			return r.Time.Format("15:04:05.000 ") + levelName(r.Level) + " " + r.Message
		}
		return slog.New(handler{slog.NewTextHandler(&out.line, &slog.HandlerOptions{Level: level, ReplaceAttr: withoutHead}), out})
	}
	if level == slog.LevelInfo {
		level = events.LevelFact // JSON logs also get the machine-readable records just below info
	}
	return slog.New(handler{slog.NewJSONHandler(&out.line, &slog.HandlerOptions{Level: level, ReplaceAttr: usualLevels}), out})
}

// inJournal reports whether f is the journal's stream. stream is $JOURNAL_STREAM, which has its device and inode.
func inJournal(f *os.File, stream string) bool {
	info, err := f.Stat()
	if err != nil || stream == "" {
		return false
	}
	s, ok := info.Sys().(*syscall.Stat_t)
	return ok && stream == fmt.Sprintf("%d:%d", s.Dev, s.Ino)
}

// logWriter writes whole lines to w from a goroutine of its own, so that a hung log cannot block the daemon.
type logWriter struct {
	mu        sync.Mutex
	w         io.Writer
	journal   bool                     // w is the journal, so lines get a priority prefix
	head      func(slog.Record) string // formats what precedes the attributes; nil for JSON
	line      bytes.Buffer             // where the inner handler formats the current record
	backlog   chan []byte              // lines that w has not taken yet; nil before the first
	unwritten atomic.Int64             // the backlog, plus the line being written
	busySince time.Time                // when the backlog was last empty
	written   wake.Bell                // rings after each write
}

// The log's disk or journal may hang, and the caller may be about to stop this node's resources. So a caller waits only
// briefly, counted from the first line that hangs. An error gets longer, because it may be the last line before an exit.
const (
	lineWait   = 50 * time.Millisecond
	errorWait  = time.Second
	maxBacklog = 4096 // further lines are lost
)

// queue adds a line to the backlog, or drops it if the backlog is full. The caller holds l.mu.
func (l *logWriter) queue(line []byte) {
	if l.backlog == nil {
		l.backlog = make(chan []byte, maxBacklog)
		go l.drain()
	}
	if len(l.backlog) == maxBacklog {
		return
	}
	if l.unwritten.Add(1) == 1 {
		l.busySince = time.Now()
	}
	l.backlog <- line
}

// await waits until the backlog is written or has been pending for wait. The caller must not hold l.mu: heartbeats may need it.
func (l *logWriter) await(wait time.Duration) {
	l.mu.Lock()
	limit := time.After(wait - time.Since(l.busySince))
	l.mu.Unlock()
	for {
		written := l.written.Wait()
		if l.unwritten.Load() == 0 {
			return
		}
		select {
		case <-written:
		case <-limit:
			return
		}
	}
}

// drain writes the backlog, for as long as the program runs.
func (l *logWriter) drain() {
	for line := range l.backlog {
		_, _ = l.w.Write(line) // there is no other place to report a failure
		l.unwritten.Add(-1)
		l.written.Ring()
	}
}

// handler wraps a slog.Handler that formats into out.line. It adds the prefixes, and queues the line.
type handler struct {
	slog.Handler
	out *logWriter
}

func (h handler) WithAttrs(a []slog.Attr) slog.Handler { return handler{h.Handler.WithAttrs(a), h.out} }
func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.Handler.WithGroup(name), h.out}
}

// Handle writes one line.
func (h handler) Handle(ctx context.Context, r slog.Record) error {
	err := h.queue(ctx, r)
	wait := lineWait
	if r.Level >= slog.LevelError {
		wait = errorWait
	}
	h.out.await(wait)
	return err
}

func (h handler) queue(ctx context.Context, r slog.Record) error {
	h.out.mu.Lock()
	defer h.out.mu.Unlock()
	h.out.line.Reset()
	if err := h.Handler.Handle(ctx, r); err != nil {
		return err
	}
	var line bytes.Buffer
	if h.out.journal {
		fmt.Fprintf(&line, "<%d>", priority(r.Level))
	}
	if h.out.head != nil {
		line.WriteString(display.Lines(h.out.head(r)))
		if h.out.line.Len() > 1 {
			line.WriteByte(' ')
		}
	}
	line.Write(h.out.line.Bytes())
	h.out.queue(line.Bytes())
	return nil
}

// priority returns the syslog priority of a level. Only LevelNotable is a warning; slog's LevelWarn is a notice.
func priority(l slog.Level) int {
	switch {
	case l >= slog.LevelError:
		return 3
	case l >= events.LevelNotable:
		return 4
	case l >= slog.LevelWarn:
		return 5
	case l >= events.LevelFact:
		return 6
	}
	return 7
}

func levelName(l slog.Level) string {
	return map[int]string{3: "ERROR", 4: "WARN ", 5: "note ", 6: "info ", 7: "debug"}[priority(l)]
}

// withoutHead drops the time, level and message attributes, which logWriter.head prints, and redacts passwords.
func withoutHead(groups []string, a slog.Attr) slog.Attr {
	if len(groups) == 0 && (a.Key == slog.TimeKey || a.Key == slog.LevelKey || a.Key == slog.MessageKey) {
		return slog.Attr{}
	}
	return withoutPasswords(a)
}

// withoutPasswords masks the attributes in which an agent may repeat what a program has printed.
func withoutPasswords(a slog.Attr) slog.Attr {
	if a.Key != "err" && a.Key != "reason" {
		return a
	}
	if masked := redact.Text(a.Value.String()); masked != a.Value.String() {
		return slog.String(a.Key, masked)
	}
	return a
}

// withoutSecretsOf redacts from text the values of the operation's secret parameters.
func withoutSecretsOf(op resources.Op, text string) string {
	return redact.Blotter(redact.Among(op.Params, nil)...).Replace(text)
}

// usualLevels replaces the daemon's extra levels by slog's standard ones in JSON output, and redacts passwords.
func usualLevels(groups []string, a slog.Attr) slog.Attr {
	if l, ok := a.Value.Any().(slog.Level); ok && len(groups) == 0 && a.Key == slog.LevelKey {
		switch l {
		case events.LevelFact:
			return slog.Any(a.Key, slog.LevelInfo)
		case events.LevelNotable:
			return slog.Any(a.Key, slog.LevelWarn)
		}
	}
	return withoutPasswords(a)
}

// printError prints an error for which there is no log. In the journal, each of its lines has the priority of an error.
func printError(stderr io.Writer, text string) {
	head := ""
	if f, ok := stderr.(*os.File); ok && inJournal(f, os.Getenv("JOURNAL_STREAM")) {
		head = fmt.Sprintf("<%d>", priority(slog.LevelError))
	}
	fmt.Fprintln(stderr, head+"systoled: "+strings.ReplaceAll(text, "\n", "\n"+head))
}
