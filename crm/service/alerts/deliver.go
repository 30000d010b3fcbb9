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

	"systole/agents/support/process"
	"systole/crm/api"
	"systole/resources"
	"systole/resources/plaintext"
)

// Deliverer delivers alerts from this machine: it runs an alert agent, or uses a built-in type such as mail.
type Deliverer struct {
	// WithSecrets calls run with the alert's secret references replaced by their values, and redacts those values from the
	// result (crm/service/secret). If it is nil, references stay as they are.
	WithSecrets func(ctx context.Context, alert string, params map[string]string, run func(params map[string]string, missing []string) resources.Result) resources.Result
}

// Deliver makes one attempt to deliver c, until ctx ends. The error never contains a secret.
func (d Deliverer) Deliver(ctx context.Context, c Call) error {
	withSecrets := d.WithSecrets
	if withSecrets == nil {
		withSecrets = func(_ context.Context, _ string, params map[string]string, run func(map[string]string, []string) resources.Result) resources.Result {
			return run(params, nil)
		}
	}
	unresolved := map[string]string{c.ID: c.Recipient} // the recipient may be a secret too, such as a webhook's URL
	maps.Copy(unresolved, c.Params)
	var rawErr error // not redacted yet, so only its type may be used
	r := withSecrets(ctx, c.Alert, unresolved, func(params map[string]string, missing []string) resources.Result {
		if len(missing) > 0 {
			return resources.Result{Reason: fmt.Sprintf("secret \"%s\" is not set on this node; run crm resource secret -C set %s %s", strings.Join(missing, `", "`), c.Alert, missing[0])}
		}
		c.Params = maps.Clone(params)
		c.Recipient = params[c.ID]
		delete(c.Params, c.ID)
		c.account = c.logins.accountFor(c)
		deliver := runAgent
		if c.IsBuiltin() {
			deliver = builtins[c.Path].deliver
		}
		if rawErr = c.logins.paused(c); rawErr == nil {
			rawErr = deliver(ctx, c)
		}
		if rawErr != nil {
			return resources.Result{Reason: rawErr.Error()}
		}
		return resources.Result{}
	})
	switch {
	case r.Reason == "":
		return nil
	case isA[passwordError](rawErr):
		c.logins.saveRefusal(c, r.Reason)
		return passwordError{errors.New(r.Reason)}
	case isA[permanentError](rawErr):
		return permanentError{errors.New(r.Reason)}
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return fmt.Errorf("timed out after %v: %s", cmp.Or(c.Timeout, DefaultTimeout), r.Reason)
	}
	if b, ok := errors.AsType[busyError](rawErr); ok {
		return busyError{errors.New(r.Reason), b.wait}
	}
	return errors.New(r.Reason)
}

// busyError is a refusal that comes with a delay for the next attempt, such as HTTP's Retry-After.
type busyError struct {
	error
	wait time.Duration
}

// agentUser is the account that alert agents run as, as under Pacemaker, if the daemon is root and the account exists.
const agentUser = "hacluster"

// runAgent runs an alert agent. When ctx ends, the agent's process group is killed.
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

// builtinType is an alert type that needs no external program.
type builtinType struct {
	params    []string // the attributes that it accepts
	recipient string   // describes its recipient, for error messages
	valid     func(Target) error
	deliver   func(context.Context, Call) error
}

// builtins are the built-in types, by the path that selects them. Any other path names a program.
var builtins = map[string]builtinType{
	"mail":    {[]string{"from", "helo", "password", "server", "tls", "user"}, "an address", validMail, sendMail},
	"webhook": {[]string{"authorization", "template"}, "a URL", validWebhook, postWebhook},
	"snmp":    {[]string{"community", "inform", "oid"}, "a host that receives notifications", validSNMP, sendTrap},
	"file":    {nil, "the path of a file", validFile, appendLine},
}

// validate rejects unknown attributes and a missing or invalid recipient.
func (w builtinType) validate(t Target) error {
	for _, name := range slices.Sorted(maps.Keys(t.Params)) {
		if slices.Contains(w.params, name) {
			continue
		}
		if near := plaintext.Nearest(name, w.params); near != "" {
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

// secretReference is the placeholder that the CIB contains instead of a secret (crm/service/secret).
const secretReference = "lrm://"
