package samefiles

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"

	"systole/agents/support/client"
	"systole/agents/support/footprint"
	"systole/agents/support/process"
	"systole/crm/readiness"
)

// This file tests and reloads sshd when a copy changes its files. No resource runs sshd, and a mistake would lock the
// administrator out of the target.

const sshDir = "/etc/ssh"

// sshdTrial adds sshd to the trial of the resources.
type sshdTrial struct {
	Trial
	node string
	// before is the output of "sshd -T" with the old files; nil if they failed its test.
	before []string
}

// withSSHD returns the trial, extended to sshd if that is installed and reads one of the paths.
func (s *Server) withSSHD(ctx context.Context, trial Trial, paths []string) Trial {
	isOfSSHD := func(path string) bool {
		return readiness.Covers([]string{sshDir + "/sshd_config*", sshDir + "/ssh_host_*"}, path)
	}
	if s.root != "" || footprint.Program("sshd") == "" || !slices.ContainsFunc(paths, isOfSSHD) {
		return trial
	}
	_ = os.Mkdir("/run/sshd", 0o755) // Debian's sshd fails its test without it, and has it only while it runs
	before, _ := sshdSettings(ctx)
	return sshdTrial{trial, s.Node, before}
}

func sshdSettings(ctx context.Context) ([]string, error) {
	exit, err := process.Run(ctx, process.Command{Path: footprint.Program("sshd"), Args: []string{"-T"}})
	if err != nil || exit.Code != 0 {
		return nil, errors.Join(err, errors.New(exit.Complaint()))
	}
	return strings.Split(string(exit.Stdout), "\n"), nil
}

// isReachable reports whether sshd would listen on an address of this machine, other than loopback.
func isReachable(settings []string, isLocal func(netip.Addr) bool) bool {
	return slices.ContainsFunc(settings, func(line string) bool {
		at, err := netip.ParseAddrPort(strings.TrimPrefix(line, "listenaddress "))
		return err == nil && (at.Addr().IsUnspecified() || !at.Addr().IsLoopback() && isLocal(at.Addr()))
	})
}

// loginSettings decide whether an administrator can log in as before.
var loginSettings = []string{"port", "permitrootlogin", "passwordauthentication", "pubkeyauthentication",
	"authenticationmethods", "authorizedkeysfile", "allowusers", "allowgroups", "denyusers", "denygroups"}

func loginRules(settings []string) []string {
	return slices.DeleteFunc(slices.Clone(settings), func(line string) bool {
		name, _, _ := strings.Cut(line, " ")
		return !slices.Contains(loginSettings, name)
	})
}

func (t sshdTrial) Adopt(ctx context.Context) ([]string, error) {
	after, err := sshdSettings(ctx)
	switch {
	case err != nil:
		return nil, fmt.Errorf("sshd would not start on %s with the new files (%v)", t.node, err)
	case isReachable(t.before, client.IsLocal) && !isReachable(after, client.IsLocal):
		return nil, fmt.Errorf("no ListenAddress of sshd would be an address of %s", t.node)
	}
	notes, err := t.Trial.Adopt(ctx)
	if err != nil {
		return nil, err
	}
	if reloadSSHD(ctx) {
		notes = append(notes, "sshd on "+t.node+" uses the new files.")
	} else {
		notes = append(notes, "sshd on "+t.node+" could not be reloaded, and may use the old files until it is restarted.")
	}
	if !slices.Equal(loginRules(t.before), loginRules(after)) {
		notes = append(notes, "Its rules for logins have changed, so check that you can still log in to "+t.node+".")
	}
	return notes, nil
}

// reloadSSHD reloads the unit if it runs, under the name that it has on Debian or elsewhere.
func reloadSSHD(ctx context.Context) bool {
	return slices.ContainsFunc([]string{"ssh.service", "sshd.service"}, func(unit string) bool {
		reload := process.Command{Path: footprint.Program("systemctl"), Args: []string{"try-reload-or-restart", unit}}
		exit, err := process.Run(ctx, reload)
		return err == nil && exit.Code == 0
	})
}
