package drbd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"

	"systole/agents/internal/ocferr"
	"systole/agents/process"
	"systole/resources"
)

// Tools are DRBD's programs; the zero value is those of the system.
type Tools struct {
	Setup, Adm string
	// Kernel is the file with the version of the kernel's part.
	Kernel string
	conf   string
}

var environment = []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C"}

// State asks the kernel. Without DRBD in the kernel nothing is up.
func (t Tools) State(ctx context.Context, resource string) (State, error) {
	t = t.system()
	if _, err := t.version(); errors.Is(err, fs.ErrNotExist) {
		return State{}, nil
	}
	out, err := run(ctx, t.Setup, "events2", "--now", resource)
	if err != nil {
		return State{}, err
	}
	s, err := parse(out)
	if err != nil || !s.Promoted() || len(s.Volumes) < 2 || !t.rolePerVolume() {
		return s, err
	}
	for i, v := range s.Volumes {
		roles, err := run(ctx, t.Setup, "role", v.Minor)
		if err != nil {
			return s, err
		}
		s.Volumes[i].Role, _, _ = strings.Cut(strings.TrimSpace(roles), "/") // this side's, then the other's
	}
	return s, nil
}

// rolePerVolume tells whether this is DRBD 8, where a role belongs to a device and not to the resource.
func (t Tools) rolePerVolume() bool {
	v, _ := t.version()
	return strings.HasPrefix(v, "8.")
}

// version is that of the kernel's part, such as 8.4.11.
func (t Tools) version() (string, error) {
	text, err := os.ReadFile(t.Kernel)
	if err != nil {
		return "", err
	}
	f := strings.Fields(string(text))
	if len(f) < 2 || f[0] != "version:" {
		return "", fmt.Errorf("%s contains %.40q; expected a DRBD version, such as \"version: 8.4.11\"", t.Kernel, text)
	}
	return f[1], nil
}

// adm has drbdadm do something by the configuration.
func (t Tools) adm(ctx context.Context, args ...string) error {
	if t.conf != "" {
		args = append([]string{"--config-file=" + t.conf}, args...)
	}
	_, err := run(ctx, t.Adm, args...)
	return err
}

// role asks the kernel for another role of all volumes, and never forces it: a side without the newest data is not promoted.
func (t Tools) role(ctx context.Context, to, resource string, s State) (refused error) {
	if !t.rolePerVolume() {
		_, err := run(ctx, t.Setup, strings.ToLower(to), resource)
		return err
	}
	for _, v := range s.Volumes {
		if v.Role == to {
			continue
		}
		_, err := run(ctx, t.Setup, strings.ToLower(to), v.Minor)
		if refused = cmp.Or(refused, err); refused != nil && to == primary { // a demotion gives up all that it can
			break
		}
	}
	return refused
}

// Notice is how long the kernel may take to see that the other side is gone.
func (t Tools) Notice(ctx context.Context, resource string) (d time.Duration, err error) {
	out, err := run(ctx, t.system().Setup, "show", "--show-defaults", resource)
	if err != nil {
		return 0, err
	}
	pings := regexp.MustCompile(`(ping-int|ping-timeout|timeout)\s+(\d+);`)
	for _, m := range pings.FindAllStringSubmatch(out, -1) {
		n, _ := strconv.Atoi(m[2]) // digits
		unit := time.Second / 10
		if m[1] == "ping-int" {
			unit = time.Second
		}
		d += time.Duration(n) * unit
	}
	if d == 0 {
		return 0, fmt.Errorf("drbdsetup does not report ping-int and ping-timeout for %s: %.80q", resource, out)
	}
	return d, nil
}

func run(ctx context.Context, path string, args ...string) (string, error) {
	exit, err := process.Run(ctx, process.Command{Path: path, Args: args, Env: environment})
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", ocferr.Errorf(resources.ErrInstalled, "DRBD's programs are missing: install drbd-utils: %w", err)
	case err != nil:
		return "", err
	case exit.Killed:
		return "", fmt.Errorf("%s %s: did not finish within the operation's timeout", path, strings.Join(args, " "))
	case exit.Code != 0:
		return "", fmt.Errorf("%s %s: exit %d: %s", path, strings.Join(args, " "), exit.Code, exit.Text())
	}
	return string(exit.Stdout), nil
}
