package shell

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/pflag"
	"systole/crm/admin/source"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/isotime"
	"systole/crm/planning/status"
	"systole/crm/view/display"
)

// This file implements "crm history events", and parses the time options that it shares with "crm report".

const (
	// aroundWindow is how far before and after the given time --around extends.
	aroundWindow = 5 * time.Minute
	// defaultEventCount is how many of the latest events are shown when no time is given.
	defaultEventCount = 50
)

// These are the help texts of the options that begin and end a time range.
const (
	fromUsage = "include events since this `time`: 3:00, \"yesterday 3:00\", -2h, 2026-03-09T04:05"
	toUsage   = "include events until this `time`"
)

func eventFlags(fs *pflag.FlagSet) {
	fs.String("since", "", fromUsage)
	fs.String("until", "", toUsage)
	fs.String("around", "", "show events within five minutes of this `time`")
	fs.String("node", "", "show only events for this `node`")
	fs.String("resource", "", "show only events for this `resource`, its members, and the nodes it ran on")
}

// historyEvents returns the events of all nodes in chronological order.
func historyEvents(ctx context.Context, c *Call) ([]api.HistoryEvent, error) {
	q, err := c.eventQuery()
	if err != nil {
		return nil, err
	}
	client, err := c.Source.Client()
	if err != nil {
		return nil, err
	}
	events, err := client.Events(ctx, q)
	if err != nil {
		return nil, source.WithExitCode(err)
	}
	slices.SortStableFunc(events, func(a, b api.HistoryEvent) int { return a.Time.Compare(b.Time) })
	if len(events) == 0 {
		if err := c.checkEventFilter(ctx, client, q); err != nil {
			return nil, err
		}
		c.Info("nothing happened%s", describeRange(q))
	}
	return events, nil
}

// checkEventFilter returns an error if --node or --resource is neither configured nor named by any event, at any time.
func (c *Call) checkEventFilter(ctx context.Context, client *api.Client, q api.EventQuery) error {
	if q.Node == "" && q.Resource == "" {
		return nil
	}
	base, err := c.Source.ReadLocal(ctx)
	if err != nil {
		return err
	}
	root := base.Root()
	hasNoEvents := func(q api.EventQuery) bool {
		events, err := client.Events(ctx, q)
		return err == nil && len(events) == 0
	}
	configured := func(id string) bool {
		return cib.FindID(base.Section("resources"), status.BaseName(id)) != nil || base.Section("tags").Find(id) != nil
	}
	if q.Resource != "" && !configured(q.Resource) && hasNoEvents(api.EventQuery{Resource: q.Resource, Last: 1}) {
		return noResource(root, q.Resource)
	}
	if q.Node != "" && !slices.Contains(nodeNames(root), q.Node) && hasNoEvents(api.EventQuery{Node: q.Node, Last: 1}) {
		return NoSuchNode(q.Node, nodeNames(root))
	}
	return nil
}

// printEvents prints one line for each event, and marks warnings with "!".
func printEvents(c *Call, events []api.HistoryEvent) error {
	for _, e := range events {
		mark := " "
		if e.Warning {
			mark = "!"
		}
		c.IO.Printf("%s %s %s\n", e.Time.In(c.Now().Location()).Format("2006-01-02 15:04:05.000 MST"), mark, display.OneLine(e.Text))
	}
	return nil
}

func (c *Call) eventQuery() (q api.EventQuery, err error) {
	q.Node, _ = c.Flags.GetString("node")
	q.Resource, _ = c.Flags.GetString("resource")
	if q.Since, q.Until, err = c.timeRange("since", "until"); err != nil {
		return q, err
	}
	around, _ := c.Flags.GetString("around")
	switch {
	case around != "" && !(q.Since.IsZero() && q.Until.IsZero()):
		return q, exit.Errorf(exit.Usage, "--around cannot be combined with --since or --until")
	case around != "":
		at, err := isotime.ParsePast(around, c.Now())
		if err != nil {
			return q, exit.With(exit.Usage, fmt.Errorf("--around: %w", err))
		}
		q.Since, q.Until = at.Add(-aroundWindow), at.Add(aroundWindow)
	case q.Since.IsZero() && q.Until.IsZero():
		q.Last = defaultEventCount
	}
	return q, nil
}

// timeRange parses the two options named from and to. An option that is not set gives the zero time.
func (c *Call) timeRange(from, to string) (since, until time.Time, err error) {
	if since, err = c.timeOption(from); err != nil {
		return since, until, err
	}
	if until, err = c.timeOption(to); err != nil {
		return since, until, err
	}
	if until.IsZero() || !until.Before(since) {
		return since, until, nil
	}
	// At 10:00, ParsePast takes "--until 11:00" to mean yesterday. With "--since 9:00" the user means today, so try that.
	text, _ := c.Flags.GetString(to)
	year, month, day := c.Now().Date()
	today, err := isotime.ParsePast(text, time.Date(year, month, day, 23, 59, 59, 0, c.Now().Location()))
	if err == nil && today.Equal(until.AddDate(0, 0, 1)) && !today.Before(since) {
		return since, today, nil
	}
	return since, until, exit.Errorf(exit.Usage, "--%s is before --%s", to, from)
}

func (c *Call) timeOption(name string) (time.Time, error) {
	text, _ := c.Flags.GetString(name)
	if text == "" {
		return time.Time{}, nil
	}
	at, err := isotime.ParsePast(text, c.Now())
	if err != nil {
		return at, exit.With(exit.Usage, fmt.Errorf("--%s: %w", name, err))
	}
	return at, nil
}

func describeRange(q api.EventQuery) string {
	text := ""
	if !q.Since.IsZero() {
		text += " since " + q.Since.Format(time.DateTime)
	}
	if !q.Until.IsZero() {
		text += " until " + q.Until.Format(time.DateTime)
	}
	return text
}
