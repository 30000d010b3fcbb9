package shell

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/crm/admin/source"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/cli/shell/monitor"
	"systole/crm/cli/tools/crmmon"
	"systole/crm/service/lvs"
	"systole/crm/service/lvs/directorstate"
	"systole/crm/view/display"
)

// runMonitor implements "crm monitor": it connects the full-screen view of package monitor to the daemon.
func runMonitor(ctx context.Context, c *Call) error {
	if !c.OnTerminal() || !c.IO.Terminal {
		return exit.Errorf(exit.Usage, "crm monitor needs a terminal; use crm status to print the state once, or crm status -o json in scripts")
	}
	client, err := c.Source.Client()
	if err != nil {
		return err
	}
	return monitor.Run(ctx, monitor.Cluster{
		Poll: c.fetchSnapshot,
		Watch: func(ctx context.Context, changed func()) error {
			for _, err := range client.Watch(ctx, 0) {
				if err != nil {
					return err
				}
				changed()
			}
			return nil
		},
		Directors: c.fetchDirectors,
		Command:   c.runCaptured,
		Events:    c.recentEvents,
		Log:       daemonLog,
	}, c.IO.Getenv("TERM"))
}

func (c *Call) fetchSnapshot(ctx context.Context) (*monitor.Snapshot, error) {
	client, err := c.Source.Client()
	if err != nil {
		return nil, err
	}
	v, err := crmmon.Fetch(ctx, c.Source, display.Options{})
	if err != nil {
		return nil, errors.New(source.Message(err))
	}
	snapshot := &monitor.Snapshot{Board: v.Board(), Weights: lvs.Weights(v.Status.Source, v.Updated)}
	snapshot.Farm = lvs.FarmText(v.Status)
	if snapshot.Status, err = client.Status(ctx); err != nil {
		return nil, errors.New(source.Message(source.WithExitCode(err)))
	}
	if snapshot.Verdict, err = c.Source.Health(ctx); err != nil {
		return nil, errors.New(source.Message(err))
	}
	snapshot.Headline = snapshot.Verdict.Headline(v.Status)
	if snapshot.Status.Quorum {
		snapshot.Failover = snapshot.Forecast().Summary()
	}
	if snapshot.Events, err = client.Events(ctx, api.EventQuery{Last: eventsOnBoard}); err != nil {
		snapshot.Events = nil // the board is useful without them
	}
	return snapshot, nil
}

// fetchDirectors returns the LVS directors of all nodes, and a message if the list is incomplete.
func (c *Call) fetchDirectors(ctx context.Context) (nodes []directorstate.Node, missing string) {
	nodes, localOnly, err := c.Directors(ctx)
	if err != nil {
		return nil, "the directors were not queried: " + source.Message(err)
	}
	return nodes, localOnly
}

// runCaptured runs another crm command on the same cluster, and returns its combined output.
func (c *Call) runCaptured(ctx context.Context, args []string) (string, error) {
	var out strings.Builder
	stdio := *c.IO
	stdio.In, stdio.Out, stdio.Err, stdio.Terminal, stdio.Env = strings.NewReader(""), &out, &out, false, c.env
	if code := Run(ctx, c.root, &stdio, args); code != 0 {
		return out.String(), exit.With(exit.Code(code), fmt.Errorf("crm %s: %s", strings.Join(args, " "), exit.Code(code)))
	}
	return out.String(), nil
}

// These are the numbers of events on the main screen and on the page of events.
const (
	eventsOnBoard = 20
	eventsShown   = 300
)

// recentEvents returns the latest events as text, newest first.
func (c *Call) recentEvents(ctx context.Context) (string, error) {
	client, err := c.Source.Client()
	if err != nil {
		return "", err
	}
	events, err := client.Events(ctx, api.EventQuery{Last: eventsShown})
	if err != nil {
		return "", errors.New(source.Message(source.WithExitCode(err)))
	}
	var b strings.Builder
	for _, e := range slices.Backward(events) {
		mark := " "
		if e.Warning {
			mark = "!"
		}
		fmt.Fprintf(&b, "%s %s %s\n", e.Time.Local().Format(time.DateTime), mark, e.Text)
	}
	return cmp.Or(b.String(), "This node has no recorded events."), nil
}

const logLines = 500

// daemonLog returns the last lines of systoled's journal.
func daemonLog(ctx context.Context) (string, error) {
	out, err := exec.CommandContext(ctx, "journalctl", "--unit=systoled", "--no-pager", "--quiet", "--output=short-iso", "--lines="+strconv.Itoa(logLines)).CombinedOutput()
	switch {
	case err != nil:
		return "", fmt.Errorf("cannot read this machine's journal: %w\n%s", err, out)
	case len(out) == 0:
		return "", errors.New("this machine's journal has no entries from systoled")
	}
	return string(out), nil
}
