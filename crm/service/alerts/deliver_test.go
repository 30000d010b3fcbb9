package alerts

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"systole/resources"
)

// open is a directory that alert agents may use, whoever they run as.
func open(t *testing.T) string {
	dir := t.TempDir()
	for _, d := range []string{filepath.Dir(dir), dir} {
		if err := os.Chmod(d, 0o777); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func program(t *testing.T, path, text string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
		t.Fatal(err)
	}
	return path
}

var lost = Event{Kind: Node, Time: now, Node: "b", NodeID: "2", Desc: "lost"}

// An alert agent as Debian ships it works, unmodified.
func TestDebiansAgent(t *testing.T) {
	sample, err := os.ReadFile("/usr/share/pacemaker/alerts/alert_file.sh.sample")
	if err != nil {
		t.Skip("needs the package pacemaker-common")
	}
	dir := open(t)
	c := Call{Target: Target{Path: program(t, filepath.Join(dir, "agent"), string(sample)), Recipient: filepath.Join(dir, "log"), Format: DefaultFormat}}
	for _, c.Event = range []Event{lost, {Kind: Fencing, Time: now, Node: "b", Task: "reboot", Desc: "reboot of b: ok"}, {Kind: Resource, Time: now, Node: "a", Resource: "web", Task: "start", Desc: "ok"}} {
		c.Number++
		if err := (Deliverer{}).Deliver(t.Context(), c); err != nil {
			t.Error(err)
		}
	}
	log, err := os.ReadFile(c.Recipient)
	if lines := strings.Count(string(log), "\n"); err != nil || lines != 3 || !strings.Contains(string(log), "lost") || !strings.Contains(string(log), "web") {
		t.Errorf("%v; the agent wrote\n%s", err, log)
	}
}

// An agent that hangs is ended together with what it has started.
func TestHangingAgent(t *testing.T) {
	dir := open(t)
	life := filepath.Join(dir, "life")
	if err := errors.Join(syscall.Mkfifo(life, 0o666), os.Chmod(life, 0o666)); err != nil {
		t.Fatal(err)
	}
	reader, err := os.OpenFile(life, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	agent := program(t, filepath.Join(dir, "agent"), "#!/bin/sh\n(sleep 100; echo) > "+life+" &\necho began > "+life+"\nsleep 100\n")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	began := make(chan error, 1)
	go func() {
		_, err := reader.Read(make([]byte, 100))
		began <- err
		cancel()
	}()
	if err := (Deliverer{}).Deliver(ctx, Call{Target: Target{Path: agent}, Event: lost}); err == nil || <-began != nil {
		t.Errorf("got %v", err)
	}
	alone, err := os.OpenFile(life, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer alone.Close()
	reader.Close()
	if err := alone.SetReadDeadline(time.Now().Add(10 * time.Second)); err != nil {
		t.Fatal(err)
	}
	if _, err := alone.Read(make([]byte, 1)); err != io.EOF { // the last that could write has ended
		t.Errorf("a child of the agent lives on: %v", err)
	}
}

// Secrets reach the agent by its environment, and the answer as the vault lets it through.
func TestSecrets(t *testing.T) {
	agent := program(t, filepath.Join(open(t), "agent"), "#!/bin/sh\necho \"$# password is $password for $CRM_alert_recipient\"\nexit 3\n")
	c := Call{Target: Target{Alert: "a", ID: "a1", Path: agent, Recipient: "lrm://", Params: map[string]string{"password": "lrm://"}}, Event: lost}
	var unknown []string
	d := Deliverer{WithSecrets: func(_ context.Context, alert string, params map[string]string, run func(map[string]string, []string) resources.Result) resources.Result {
		if alert != "a" || params["password"] != "lrm://" || params["a1"] != "lrm://" {
			t.Errorf("asked for %s %v", alert, params)
		}
		r := run(map[string]string{"password": "hush", "a1": "nobody"}, unknown)
		r.Reason = strings.ReplaceAll(r.Reason, "hush", "***")
		return r
	}}
	if err := d.Deliver(t.Context(), c); err == nil || err.Error() != "exit status 3: 0 password is *** for nobody" {
		t.Errorf("got %v", err)
	}
	unknown = []string{"password"}
	if err := d.Deliver(t.Context(), c); err == nil || !strings.Contains(err.Error(), "crm resource secret -C set a password") {
		t.Errorf("got %v", err)
	}
}
