package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	sd "github.com/coreos/go-systemd/v22/daemon"
	"github.com/google/renameio/v2"
	"golang.org/x/sys/unix"
)

// This file handles signals: SIGHUP restarts the daemon, and SIGTERM and SIGINT shut the node down. A restart replaces the
// program within the process (execve), so systemd sees no exit, and "systemctl reload" can wait until the node is back.

// restartPause is the lease extension that a restart requests from the DC. A restart takes under a second, unless the disk
// is slow.
const restartPause = 30 * time.Second

// These files in the run directory have the reason why a reload was refused, and why it is still waiting.
const (
	refusalName = "reload"
	blockerName = "reload-waits"
)

// handleSignals acts on signals until one of them has stopped the daemon.
func (d *daemon) handleSignals(ctx context.Context, stop context.CancelCauseFunc) {
	for {
		select {
		case <-ctx.Done():
			return
		case sig := <-d.signals:
			if sig == syscall.SIGHUP {
				sig = d.restart(ctx, stop)
			}
			if sig != nil {
				d.leave(ctx, sig, stop)
				return
			}
		}
	}
}

// restart stops the daemon for a re-execution once that is safe; a refusal changes nothing. If a shutdown signal arrives
// meanwhile, restart gives up and returns that signal.
func (d *daemon) restart(ctx context.Context, stop context.CancelCauseFunc) os.Signal {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	prepared := make(chan error, 1)
	go func() { prepared <- d.prepareRestart(ctx) }()
	poll := time.NewTicker(time.Second)
	defer poll.Stop()
	defer os.Remove(filepath.Join(d.conf.RunDir, blockerName))
	reported := ""
	for {
		select {
		case err := <-prepared:
			if err != nil {
				d.log.Error("reload refused: the daemon keeps running unchanged", "err", err)
				d.reportReload(refusalName, "Reload refused: ", err.Error())
				return nil
			}
			d.reexec.Store(true)
			stop(cleanStop("a restart was granted"))
			return nil
		case <-poll.C:
			if why := d.node.RestartBlocker(); why != reported {
				reported = why
				d.log.Warn("the reload is waiting", "reason", why)
				d.reportReload(blockerName, "The reload is waiting: ", why)
			}
		case sig := <-d.signals:
			if sig == syscall.SIGHUP {
				continue // a restart is already in progress
			}
			cancel(errors.New("the node is shutting down"))
			<-prepared
			d.node.Stay() // withdraw the request for a restart
			return sig
		}
	}
}

// prepareRestart waits until the DC allows this node to restart, and returns an error if the installed binary could not start,
// or could not read the store.
// The wait may be long, so the binary is checked both before and after it.
func (d *daemon) prepareRestart(ctx context.Context) error {
	if err := d.checkInstalledBinary(ctx); err != nil {
		return err
	}
	if err := errors.Join(d.node.CheckStore(), d.vault.Repair()); err != nil {
		return fmt.Errorf("the new daemon would not start: %w", err)
	}
	if err := d.node.Restart(ctx, restartPause); err != nil {
		return err
	}
	err := d.checkInstalledBinary(ctx)
	if err != nil {
		d.node.Stay()
	}
	return err
}

// reportReload publishes a reason in a file, for "systoled --reload", and in the status line of systemd.
func (d *daemon) reportReload(file, lead, why string) {
	_ = renameio.WriteFile(filepath.Join(d.conf.RunDir, file), []byte(why+"\n"), 0o644)
	_, _ = sd.SdNotify(false, "STATUS="+lead+strings.ReplaceAll(why, "\n", "; "))
}

// leave shuts the node down cleanly. A second shutdown signal stops the daemon at once.
func (d *daemon) leave(ctx context.Context, sig os.Signal, stop context.CancelCauseFunc) {
	left := make(chan error, 1)
	go func() {
		d.warnOfOutage()
		left <- d.node.Leave(ctx)
	}()
	for {
		select {
		case err := <-left:
			if err != nil {
				d.log.Error("shutdown was not clean", "signal", sig.String(), "err", err)
			}
			stop(cleanStop("signal " + sig.String()))
			return
		case again := <-d.signals:
			if again != syscall.SIGHUP {
				stop(cleanStop("signal " + again.String() + " during shutdown"))
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

// warnOfOutage warns in the log and in "systemctl status" if this shutdown stops services. A signal cannot ask for confirmation.
func (d *daemon) warnOfOutage() {
	if outage := d.node.Outage().String(); outage != "" {
		d.log.Warn("this shutdown stops services", "reason", outage)
		_, _ = sd.SdNotify(false, "STATUS=This shutdown stops services: "+outage)
	}
}

// leaveEnv passes to the next program a shutdown signal that came too late to cancel the restart. systemd would not send it
// again.
const leaveEnv = "SYSTOLE_TOLD_TO_LEAVE"

// passOnSignal sets leaveEnv if a shutdown signal is pending. From now until the next program handles signals, such a
// signal kills the process, and the deputy takes over. That is better than losing the signal.
func passOnSignal(signals <-chan os.Signal) {
	signal.Reset(syscall.SIGTERM, syscall.SIGINT)
	for len(signals) > 0 {
		if <-signals != syscall.SIGHUP {
			os.Setenv(leaveEnv, "1")
		}
	}
}

func inheritSignal(signals chan<- os.Signal) {
	if os.Getenv(leaveEnv) != "" {
		os.Unsetenv(leaveEnv)
		select {
		case signals <- syscall.SIGTERM:
		default: // the channel is full of newer signals
		}
	}
}

// runningProgram is the path of this binary, even after an upgrade has replaced the installed file.
const runningProgram = "/proc/self/exe"

// execInstalled re-executes the installed binary or, if that fails, the running one. It returns only if both fail.
func execInstalled(log *slog.Logger) error {
	installed, err := os.Executable() // the path, where an upgrade may have put a new binary
	if err == nil {
		err = syscall.Exec(installed, os.Args, os.Environ())
	}
	log.Error("the installed binary cannot run; continuing with the current one", "err", err)
	return fmt.Errorf("cannot re-execute the daemon: %w", syscall.Exec(runningProgram, os.Args, os.Environ()))
}

// reapInherited waits for the children that this process had before the re-execution. They would otherwise remain as zombies.
func reapInherited() {
	lists, _ := filepath.Glob("/proc/self/task/*/children")
	for _, list := range lists {
		text, _ := os.ReadFile(list)
		for _, field := range strings.Fields(string(text)) {
			var pid int
			if _, err := fmt.Sscan(field, &pid); err != nil {
				continue
			}
			go func() {
				for {
					if _, err := unix.Wait4(pid, nil, 0, nil); !errors.Is(err, unix.EINTR) {
						return
					}
				}
			}()
		}
	}
}
