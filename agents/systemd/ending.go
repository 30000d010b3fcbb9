package systemd

import (
	"bytes"
	"context"
	"encoding/json"
	"os/exec"
	"time"

	"systole/agents/process"
)

// This file asks the journal why a unit is down. systemd itself forgets a unit as soon as it is inactive.

// evidenceWithin bounds a question whose answer a recovery waits for.
const evidenceWithin = 5 * time.Second

// ending is how a unit's last run ended.
type ending struct {
	cause cause
	at    time.Time // of a stop job
}

type cause int

const (
	unrecorded cause = iota
	ownExit
	stopJob
)

func lastEnding(ctx context.Context, unit string) ending {
	ctx, cancel := context.WithDeadline(ctx, share(ctx, evidenceWithin))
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

// journal returns what journalctl prints; nothing if that fails.
func journal(ctx context.Context, args ...string) []byte {
	journalctl, err := exec.LookPath("journalctl")
	if err != nil {
		return nil
	}
	_, _ = process.Run(ctx, process.Command{Path: journalctl, Args: []string{"--sync"}}) // for the very last lines
	exit, _ := process.Run(ctx, process.Command{Path: journalctl, Args: append([]string{"--quiet"}, args...)})
	return exit.Stdout
}
