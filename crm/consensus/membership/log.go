package membership

import (
	"context"
	"log/slog"
	"strings"
)

// logWriter takes memberlist's log lines ("[WARN] memberlist: text") and writes them to the daemon's
// log. Warnings and errors become warnings, because nothing depends on gossip. Everything else
// is only for debugging: events and status show it already.
type logWriter struct{ log *slog.Logger }

// Write implements io.Writer; the log package calls it once for each line.
func (a logWriter) Write(line []byte) (int, error) {
	level, text := slog.LevelDebug, strings.TrimSpace(string(line))
	if rest, ok := strings.CutPrefix(text, "["); ok {
		tag, message, _ := strings.Cut(rest, "] ")
		text = strings.TrimPrefix(message, "memberlist: ")
		if tag == "WARN" || tag == "ERR" || tag == "ERROR" {
			level = slog.LevelWarn
		}
	}
	a.log.Log(context.Background(), level, "gossip", "reason", text)
	return len(line), nil
}
