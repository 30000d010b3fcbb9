package crmmon

import (
	"context"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"

	"systole/crm/api/exit"
	"systole/crm/consensus/command"
	"systole/crm/view/display"
)

// This file implements crm_mon --external-agent, which runs a program for each operation result, and --daemonize.

// history maps node, resource and operation ID to the operation's last result (its transition-magic).
type history map[[3]string]string

// agentTimeout limits one run of the external agent, so that a hanging program cannot block the monitor.
const agentTimeout = 30 * time.Second

// notifyAgent runs the external agent for each result that is new since the last view. The first view is the baseline.
func (m *monitor) notifyAgent(ctx context.Context, v *display.View) {
	if m.agent == "" {
		return
	}
	current := history{}
	for r := range command.RecordsIn(v.Status.Source) {
		for h := range r.Histories() {
			for op := range h.Operations() {
				key := [3]string{r.Name, h.Resource(), op.ID()}
				current[key] = op.Outcome()
				if m.seen != nil && m.seen[key] != current[key] && !op.Pending() {
					m.runAgent(ctx, r.Name, h.Resource(), op)
				}
			}
		}
	}
	m.seen = current
}

// runAgent runs the external agent with the environment variables that Pacemaker's crm_mon -E sets.
func (m *monitor) runAgent(ctx context.Context, node, rsc string, op command.Operation) {
	ctx, cancel := context.WithTimeout(ctx, agentTimeout)
	defer cancel()
	expectedRC := "0"
	if key := strings.Split(op.Key(), ":"); len(key) == 4 { // ACTION:TRANSITION:EXPECTED_RC:UUID
		expectedRC = key[2]
	}
	rc, desc := strconv.Itoa(int(op.Code())), "ok"
	if rc != expectedRC {
		desc = op.Reason()
	}
	cmd := exec.CommandContext(ctx, m.agent)
	cmd.Env = append(os.Environ(),
		"CRM_notify_recipient="+m.receiver, "CRM_notify_node="+node, "CRM_notify_rsc="+rsc,
		"CRM_notify_task="+string(op.Action()), "CRM_notify_desc="+desc,
		"CRM_notify_rc="+rc, "CRM_notify_target_rc="+expectedRC, "CRM_notify_status="+strconv.Itoa(int(op.Status())))
	if err := cmd.Run(); err != nil {
		m.stdio.Errorf("external agent %s failed: %v", m.agent, err)
	}
}

// background starts this program again in the background, without --daemonize, and writes the PID file.
func (r *request) background(args []string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	cmd := exec.Command(self)
	cmd.Args = []string{"crm_mon"}
	for _, a := range args {
		if a != "-d" && a != "--daemonize" {
			cmd.Args = append(cmd.Args, withoutDetach(a))
		}
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // so that it outlives the terminal
	if err := cmd.Start(); err != nil {
		return exit.With(exit.OSErr, err)
	}
	if r.pidFile != "" {
		if err := os.WriteFile(r.pidFile, []byte(strconv.Itoa(cmd.Process.Pid)+"\n"), 0o644); err != nil {
			return exit.With(exit.CantCreate, err)
		}
	}
	return cmd.Process.Release()
}

// withoutDetach removes d from a group of short options, so -rd becomes -r. A word with other letters may hold a value, and is
// kept.
func withoutDetach(arg string) string {
	isShortGroup := len(arg) > 2 && arg[0] == '-' && arg[1] != '-' && !strings.ContainsAny(arg, "=/.")
	if isShortGroup && strings.Trim(arg[1:], "1nrfotcADRbsdNXWQV") == "" {
		return strings.ReplaceAll(arg, "d", "")
	}
	return arg
}
