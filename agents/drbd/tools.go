package drbd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"systole/agents/internal/ocferr"
	"systole/agents/support/process"
	"systole/resources"
)

// Tools runs DRBD's programs. The zero value uses the system's paths.
type Tools struct {
	Setup, Adm string // the paths of drbdsetup and drbdadm
	// Kernel is the file with the version of the kernel module, /proc/drbd.
	Kernel string
	conf   string // the configuration file, if it is not the default
	root   string // a prefix for the system's paths, for tests
}

var environment = []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C"}

// State returns the kernel's state of a resource. Without the DRBD module, the resource is not up.
func (t Tools) State(ctx context.Context, resource string) (State, error) {
	t = t.withDefaults()
	if _, err := t.version(); errors.Is(err, fs.ErrNotExist) {
		return State{}, nil
	}
	out, err := run(ctx, t.Setup, "events2", "--now", "--statistics", resource)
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

// rolePerVolume reports whether this is DRBD 8, where a role belongs to a device and not to the resource.
func (t Tools) rolePerVolume() bool { return t.isVersion8() }

func (t Tools) isVersion8() bool {
	v, _ := t.version()
	return strings.HasPrefix(v, "8.")
}

// version returns the version of the kernel module, such as 8.4.11.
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

// adm runs drbdadm, and discards its output.
func (t Tools) adm(ctx context.Context, args ...string) error {
	_, err := t.admOutput(ctx, args...)
	return err
}

// admOutput runs drbdadm, and returns its output.
func (t Tools) admOutput(ctx context.Context, args ...string) (string, error) {
	if t.conf != "" {
		args = append([]string{"--config-file=" + t.conf}, args...)
	}
	return run(ctx, t.Adm, args...)
}

// settings returns the settings that the kernel uses now.
func (t Tools) settings(ctx context.Context, resource string) (settings, error) {
	out, err := run(ctx, t.withDefaults().Setup, "show", "--show-defaults", resource)
	return parseSettings(out), err
}

// setRole changes the role of all volumes. Without the option --force, a side with outdated data is not promoted.
func (t Tools) setRole(ctx context.Context, to, resource string, s State, options ...string) (refused error) {
	if !t.rolePerVolume() {
		_, err := run(ctx, t.Setup, append([]string{strings.ToLower(to), resource}, options...)...)
		return err
	}
	for _, v := range s.Volumes {
		if v.Role == to {
			continue
		}
		_, err := run(ctx, t.Setup, append([]string{strings.ToLower(to), v.Minor}, options...)...)
		refused = cmp.Or(refused, err)
		if refused != nil && to == primary { // a demotion, in contrast, goes on with the other volumes
			break
		}
	}
	return refused
}

// Notice returns how long DRBD may take to detect that the peer is gone, according to its ping settings.
func (t Tools) Notice(ctx context.Context, resource string) (d time.Duration, err error) {
	live, err := t.settings(ctx, resource)
	if err != nil {
		return 0, err
	}
	// A busy connection is found dead only after two ping intervals.
	units := map[string]time.Duration{"ping-int": 2 * time.Second, "ping-timeout": time.Second / 10, "timeout": time.Second / 10}
	for _, s := range live {
		if n, err := strconv.Atoi(s.value); err == nil {
			d += time.Duration(n) * units[s.name]
		}
	}
	if d == 0 {
		return 0, fmt.Errorf("drbdsetup does not report ping-int and ping-timeout for %s", resource)
	}
	return d, nil
}

// secretOption is the shared secret in a failed command, which drbdadm quotes. The secret may have spaces.
var secretOption = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`--shared-secret=.*`) })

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
		if slices.Contains(args, "dump") || slices.Contains(args, "show") {
			exit.Stdout = nil // it has the shared secret
		}
		exit.Stderr = secretOption().ReplaceAll(exit.Stderr, nil)
		return "", fmt.Errorf("%s %s: exit %d: %s", path, strings.Join(args, " "), exit.Code, exit.Text())
	}
	return string(exit.Stdout), nil
}
