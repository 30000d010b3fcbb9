package alerts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/user"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"systole/agents/process"
	"systole/crm/api"
	"systole/crm/clitext"
	"systole/resources"
)

// Deliverer does calls on this machine.
type Deliverer struct {
	// Lend runs something with the values of an alert's secrets in the place of references, and takes
	// them out of what it says (crm/service/secret). nil leaves references as they are.
	Lend func(ctx context.Context, alert string, params map[string]string, run func(params map[string]string, missing []string) resources.Result) resources.Result
}

// Deliver does one call, for as long as ctx lets it. Its error holds no secret.
func (d Deliverer) Deliver(ctx context.Context, c Call) error {
	lend := d.Lend
	if lend == nil {
		lend = func(_ context.Context, _ string, params map[string]string, run func(map[string]string, []string) resources.Result) resources.Result {
			return run(params, nil)
		}
	}
	asked := map[string]string{c.ID: c.Recipient} // a webhook's address may be all that protects it
	maps.Copy(asked, c.Params)
	var failed error // with secrets in its text
	r := lend(ctx, c.Alert, asked, func(params map[string]string, missing []string) resources.Result {
		if len(missing) > 0 {
			return resources.Result{Reason: fmt.Sprintf("secret \"%s\" is not set on this node; run crm resource secret -C set %s %s", strings.Join(missing, `", "`), c.Alert, missing[0])}
		}
		c.Params = maps.Clone(params)
		c.Recipient = params[c.ID]
		delete(c.Params, c.ID)
		does := runAgent
		if c.Ready() {
			does = builtins[c.Path].deliver
		}
		if failed = does(ctx, c); failed != nil {
			return resources.Result{Reason: failed.Error()}
		}
		return resources.Result{}
	})
	switch {
	case r.Reason == "":
		return nil
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return fmt.Errorf("timed out after %v: %s", cmp.Or(c.Timeout, DefaultTimeout), r.Reason)
	}
	if b, ok := errors.AsType[busyError](failed); ok {
		return busyError{errors.New(r.Reason), b.wait}
	}
	return errors.New(r.Reason)
}

// busyError is the refusal of a receiver that says when to try again.
type busyError struct {
	error
	wait time.Duration
}

// agentUser is whom alert agents run as, as they do under Pacemaker, if this program may choose.
const agentUser = "hacluster"

// runAgent runs an alert agent. When its time is over, its process group is ended.
func runAgent(ctx context.Context, c Call) error {
	command := process.Command{Path: c.Path, Env: append(c.Environment(), api.CallerEnv+"=alert "+c.Alert)}
	if u, err := user.Lookup(agentUser); err == nil && os.Getuid() == 0 {
		uid, _ := strconv.ParseUint(u.Uid, 10, 32)
		gid, _ := strconv.ParseUint(u.Gid, 10, 32)
		command.Env = append(command.Env, "HOME="+u.HomeDir)
		command.User = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
	}
	exit, err := process.Run(ctx, command)
	switch {
	case err != nil:
		return err
	case exit.Killed:
		return errors.New("the program was terminated")
	case exit.Code != 0:
		return fmt.Errorf("exit status %d: %s", exit.Code, cmp.Or(OneLine(exit.Text()), "no output"))
	}
	return nil
}

// builtinType is a ready way of telling people.
type builtinType struct {
	params    []string // that it takes
	recipient string   // what that is
	valid     func(Target) error
	deliver   func(context.Context, Call) error
}

// builtins are those for the path of an alert; all other paths are programs.
var builtins = map[string]builtinType{
	"mail":    {[]string{"from", "helo", "password", "server", "tls", "user"}, "an address", validMail, sendMail},
	"webhook": {[]string{"authorization", "template"}, "a URL", validWebhook, postWebhook},
	"snmp":    {[]string{"community", "inform", "oid"}, "a host that receives notifications", validSNMP, sendTrap},
	"file":    {nil, "the path of a file", validFile, appendLine},
}

// validate finds slips of the pen.
func (w builtinType) validate(t Target) error {
	for _, name := range slices.Sorted(maps.Keys(t.Params)) {
		if slices.Contains(w.params, name) {
			continue
		}
		if near := clitext.Nearest(name, w.params); near != "" {
			return fmt.Errorf("%s has no attribute %q; did you mean %s?", t.Path, name, near)
		}
		return fmt.Errorf("%s has no attribute %q; valid attributes are %s", t.Path, name, cmp.Or(strings.Join(w.params, ", "), "none"))
	}
	if t.Recipient == "" {
		return fmt.Errorf("%s needs a recipient: %s", t.Path, w.recipient)
	}
	if t.Recipient == secretReference {
		return nil
	}
	return w.valid(t)
}

// secretReference is what the CIB has in the place of a secret (crm/service/secret).
const secretReference = "lrm://"
