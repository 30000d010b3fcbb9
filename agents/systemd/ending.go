package systemd

import (
	"bytes"
	"context"
	"encoding/json"
	"os/exec"
	"time"

	"systole/agents/support/process"
)

// This file asks the journal why a unit is down, and when it ran. systemd itself forgets a unit as soon as it is inactive.

// evidenceTimeout bounds a query of the journal or of dpkg, for which a recovery may be waiting.
const evidenceTimeout = 5 * time.Second

// ending is how a unit's last run ended.
type ending struct {
	cause cause
	at    time.Time // when the stop job was logged; zero for other causes
}

type cause int

const (
	unrecorded cause = iota // the journal has no entry
	ownExit                 // the unit ended by itself
	stopJob                 // somebody had systemd stop it
)

func lastEnding(ctx context.Context, unit string) ending {
	ctx, cancel := context.WithDeadline(ctx, waitDeadline(ctx, evidenceTimeout))
	defer cancel()
	return parseEnding(journal(ctx, "--boot", "--lines=10", "--output=json", "--output-fields=JOB_TYPE", "_PID=1", "UNIT="+unit))
}

// parseEnding reads systemd's messages about a unit, oldest first. The last job decides.
func parseEnding(entries []byte) (end ending) {
	for line := range bytes.Lines(entries) {
		var entry struct {
			Job    Verb  `json:"JOB_TYPE"`
			Micros int64 `json:"__REALTIME_TIMESTAMP,string"`
		}
		switch err := json.Unmarshal(line, &entry); {
		case err != nil:
		case entry.Job == Stop:
			end = ending{stopJob, time.UnixMicro(entry.Micros)}
		case entry.Job != "" || end.cause == unrecorded:
			end = ending{cause: ownExit}
		}
	}
	return end
}

// RunsSince returns when the last ten or so runs of a unit began; zero if the journal does not know.
func RunsSince(ctx context.Context, unit string) time.Time {
	var oldest struct {
		Micros int64 `json:"__REALTIME_TIMESTAMP,string"`
	}
	entries := journalctl(ctx, "--lines=50", "--output=json", "--output-fields=UNIT", "_PID=1", "UNIT="+unit)
	if json.NewDecoder(bytes.NewReader(entries)).Decode(&oldest) != nil {
		return time.Time{}
	}
	return time.UnixMicro(oldest.Micros)
}

// journal is like [journalctl], but first syncs the journal, so that the latest lines are included.
func journal(ctx context.Context, args ...string) []byte {
	journalctl(ctx, "--sync")
	return journalctl(ctx, args...)
}

// journalctl returns what that program prints; nothing if it fails.
func journalctl(ctx context.Context, args ...string) []byte {
	path, err := exec.LookPath("journalctl")
	if err != nil {
		return nil
	}
	exit, _ := process.Run(ctx, process.Command{Path: path, Args: append([]string{"--quiet"}, args...)})
	return exit.Stdout
}
