// Package crmmon is the program crm_mon. It prints the state of the cluster, once or on every change, as text, HTML or
// XML. It only fetches the CIB; package display renders it.
package crmmon

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/google/renameio/v2"

	"systole/crm/admin/source"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/cli"
	"systole/crm/cli/tools/cmdline"
	"systole/crm/config/options"
	"systole/crm/control/drill"
	"systole/crm/control/pair"
	"systole/crm/planning/status"
	"systole/crm/service/operation"
	"systole/crm/view/display"
)

// Run is the program; see [cli.Program].
func Run(ctx context.Context, stdio *cli.IO, args []string) int {
	return execute(ctx, stdio, args, nil)
}

// AsSystole returns the variant of [Run] for "crm status", whose text begins with the overall verdict and Systole's
// version.
func AsSystole(daemon *Daemon) cli.Program {
	return func(ctx context.Context, stdio *cli.IO, args []string) int { return execute(ctx, stdio, args, daemon) }
}

func execute(ctx context.Context, stdio *cli.IO, args []string, daemon *Daemon) int {
	r, err := parse(args)
	command := "crm_mon " + strings.Join(args, " ")
	for _, word := range r.stray { // only warn: crmsh passes stray arguments, and expects exit status 0
		r.ignored = append(r.ignored, cmdline.Unexpected(word))
	}
	(&cmdline.Call{IO: stdio, Tool: "crm_mon"}).Ignore(r.ignored...)
	switch {
	case err != nil:
	case r.help != "":
		stdio.Println(r.help)
		return 0
	case r.version:
		cmdline.Version(stdio)
		return 0
	case r.detach:
		err = r.background(args)
	default:
		m := &monitor{request: r, stdio: stdio, source: source.Open(stdio.Getenv), command: command, daemon: daemon}
		err = m.run(ctx)
	}
	if err == nil {
		return 0
	}
	c := &cmdline.Call{IO: stdio, Tool: "crm_mon"}
	if r.format == "xml" { // the caller expects the error in XML too
		c.AnswerInXML(command)
	}
	return c.End(err)
}

// monitor is one run of the tool.
type monitor struct {
	request
	stdio   *cli.IO
	source  *source.Source
	command string
	seen    history // the results that the external agent has been notified of

	daemon *Daemon // only for [AsSystole]
}

func (m *monitor) run(ctx context.Context) error {
	if m.once || !m.source.Live() {
		v, err := m.fetch(ctx)
		if err != nil {
			return err
		}
		return m.show(v)
	}
	return m.follow(ctx)
}

// follow prints the state on every change, and at least once in each interval. It reports a lost connection and retries.
func (m *monitor) follow(ctx context.Context) error {
	changes := make(chan struct{}, 1)
	watcher, stop := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		m.watch(watcher, changes)
	}()
	defer func() { stop(); <-ended }()
	for ctx.Err() == nil {
		v, err := m.fetch(ctx)
		switch {
		case ctx.Err() != nil:
		case err != nil:
			m.clear()
			m.stdio.Printf("%s\n", source.Message(err))
		default:
			m.notifyAgent(ctx, v)
			if err := m.show(v); err != nil {
				return err
			}
		}
		select {
		case <-changes:
		case <-time.After(m.interval):
		case <-ctx.Done():
		}
	}
	return nil
}

// watch signals each change of the CIB on changes, until ctx is done.
func (m *monitor) watch(ctx context.Context, changes chan<- struct{}) {
	client, err := m.source.Client()
	if err != nil {
		return
	}
	for ctx.Err() == nil {
		for _, err := range client.Watch(ctx, 0) {
			if err != nil {
				break
			}
			select {
			case changes <- struct{}{}:
			default: // a signal is already pending
			}
		}
		select {
		case <-time.After(m.interval):
		case <-ctx.Done():
		}
	}
}

func (m *monitor) fetch(ctx context.Context) (*display.View, error) {
	v, err := Fetch(ctx, m.source, m.options)
	if err != nil || !m.source.Live() || m.simple || m.format == "xml" {
		return v, err
	}
	// Asking the daemon takes seconds while there is no DC, so ask only for "crm status" and for two-node clusters.
	showsPair := len(v.Status.Nodes)-len(pair.Auxiliaries(v.Status.Source, v.Status.Now)) <= 2 // auxiliary nodes have no vote
	if !showsPair && m.daemon == nil {
		return v, nil
	}
	st, err := m.daemonStatus(ctx)
	if err == nil && st.Pair != nil && showsPair {
		v.Pair = st.Pair.String()
	}
	if m.daemon != nil {
		m.daemon.addHeading(v, st)
		v.Lags = display.Lags(v.Status)
	}
	return v, nil
}

func (m *monitor) daemonStatus(ctx context.Context) (api.Status, error) {
	if m.daemon != nil {
		return m.daemon.Status()
	}
	client, err := m.source.Client()
	if err != nil {
		return api.Status{}, err
	}
	return client.Status(ctx)
}

// Fetch reads this node's copy of the CIB and, from a running cluster, the fencing history.
func Fetch(ctx context.Context, src *source.Source, o display.Options) (*display.View, error) {
	c, err := src.ReadLocal(ctx)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	v := &display.View{Status: status.Unpack(c.Root(), now), Options: o, Updated: now}
	v.Options.Location = time.Local
	v.Drill, v.Operation = drill.Last(c.Root()).String(), operation.Describe(c.Root())
	if !src.Live() {
		return v, nil // a file has no daemon and no fencing history
	}
	v.Daemon, v.Version = "Pacemaker is running", options.Version
	v.Danger = display.Danger(c.Configuration(), now)
	client, err := src.Client()
	if err != nil {
		return nil, err
	}
	events, err := client.FenceHistory(ctx, "")
	if err != nil {
		v.FencingUnknown = true
		return v, nil
	}
	for _, e := range events {
		v.Fencing = append(v.Fencing, fenceEvent(e))
	}
	return v, nil
}

func fenceEvent(e api.FenceEvent) display.FenceEvent {
	state := display.FencePending
	switch e.State {
	case "success":
		state = display.FenceDone
	case "failed":
		state = display.FenceFailed
		if e.Cancelled {
			state = display.FenceCancelled
		}
	}
	return display.FenceEvent{
		Action: e.Action, Target: e.Target, Client: e.Client, Origin: e.Origin,
		Delegate: e.Delegate, Reason: e.Reason, State: state, Completed: e.Completed,
	}
}

// show prints a view once.
func (m *monitor) show(v *display.View) error {
	var b bytes.Buffer
	if err := m.render(&b, v); err != nil {
		return err
	}
	if m.output != "-" && m.output != "" {
		return exit.With(exit.IOErr, renameio.WriteFile(m.output, b.Bytes(), 0o644))
	}
	m.clear()
	text := b.String()
	if m.daemon != nil {
		text = m.daemon.Layout.Fit(text)
	}
	m.stdio.Printf("%s", text)
	return nil
}

func (m *monitor) render(b *bytes.Buffer, v *display.View) error {
	if m.simple {
		text, _ := v.OneLine()
		b.WriteString(text + "\n")
		return nil
	}
	switch m.format {
	case "xml":
		return v.XML(b, display.Root{Old: m.oldXML, Request: m.command, Version: options.Version})
	case "html":
		if m.cgi {
			b.WriteString("Content-Type: text/html\n\n")
		}
		page := display.Page{Title: m.title, Stylesheet: m.style}
		if !m.once {
			page.Refresh = fmt.Sprint(int(m.interval.Seconds()))
		}
		return v.HTML(b, page)
	}
	return v.Text(b)
}

// clear clears the terminal before a refresh.
func (m *monitor) clear() {
	if !m.once && m.stdio.Terminal && m.format == "console" && m.source.Live() {
		fmt.Fprint(m.stdio.Out, "\x1b[H\x1b[2J")
	}
}
