// Package drive lets a story run on either kind of machine: a container of the suite systemd, or a node of the lab with its own
// kernel. Containers are many times faster, so a story takes kernels only if it needs DRBD, IPVS or a watchdog.
package drive

import (
	"context"
	"strings"
	"testing"
	"time"

	"systole/integration/lab"
)

// Machine is what a story can do to a machine. Scripts work without its network.
type Machine interface {
	String() string
	Shell(ctx context.Context, script string) (string, error)
	// Await repeats a script inside the machine until it succeeds.
	Await(ctx context.Context, script string, within time.Duration) error
	PullCable()
	Reconnect()
	PowerCut()
	Boot(ctx context.Context) error
}

// Driver runs scripts for one test or subtest. A script runs in /root, up to its first command that fails.
type Driver struct {
	T       *testing.T
	Judge   *lab.Judge
	Timeout time.Duration // for each script and each wait
}

const preamble = "set -e; exec 2>&1; cd /root\n"

// Must ends the test after an error.
func (d Driver) Must(err error) {
	d.T.Helper()
	if err != nil {
		d.Judge.GiveUp(d.T, "%v", err)
	}
}

// Try runs a script that may fail.
func (d Driver) Try(m Machine, script string) (string, error) {
	ctx, cancel := context.WithTimeout(d.T.Context(), d.Timeout)
	defer cancel()
	return m.Shell(ctx, preamble+script)
}

// Run ends the test if a script fails. It logs what the script prints, as a person would see it.
func (d Driver) Run(m Machine, script string) string {
	d.T.Helper()
	began := time.Now()
	out, err := d.Try(m, script)
	d.T.Logf("%s# %s\n%s(%.1f s)", m, script, out, time.Since(began).Seconds())
	if err != nil {
		status, _ := d.Try(m, "crm status")
		d.Judge.GiveUp(d.T, "%v\n%s", err, status)
	}
	return out
}

// Refused ends the test unless a script fails and prints all the words.
func (d Driver) Refused(m Machine, script string, words ...string) {
	d.T.Helper()
	out, err := d.Try(m, script)
	if err == nil {
		d.T.Fatalf("%s: want a refusal, got:\n%s", script, out)
	}
	for _, w := range words {
		if !strings.Contains(out+err.Error(), w) {
			d.Judge.GiveUp(d.T, "%s: want a refusal with %q, got %v:\n%s", script, w, err, out)
		}
	}
}

// Until waits until a script succeeds.
func (d Driver) Until(m Machine, script string) {
	d.T.Helper()
	began := time.Now()
	if err := m.Await(d.T.Context(), preamble+script, d.Timeout); err != nil {
		d.Judge.GiveUp(d.T, "not within %v on %s: %s: %v", d.Timeout.Round(time.Second), m, script, err)
	}
	d.T.Logf("%s# until %s\n(%.1f s)", m, script, time.Since(began).Seconds())
}
