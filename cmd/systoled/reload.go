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

// A restart under a grant replaces the program in this process (execve): for systemd the
// service never ended, so that "systemctl reload" can wait until the node is back.

// restartPause is the grant asked for by a planned restart; it takes less than a second,
// and a slow disk some more.
const restartPause = 30 * time.Second

// Files in the run directory that say why there was no restart, and why there is none yet.
const (
	refusalName = "reload"
	blockerName = "reload-waits"
)

// handleSignals carries out signals until one has ended the daemon.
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

// restart re-executes the program when that is safe. It returns a signal that came
// meanwhile and wants more than that. After a refusal everything goes on as it was.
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
			if why := d.node.RestartObstacle(); why != reported {
				reported = why
				d.log.Warn("the reload is waiting", "reason", why)
				d.reportReload(blockerName, "The reload is waiting: ", why)
			}
		case sig := <-d.signals:
			if sig == syscall.SIGHUP {
				continue // it is being done
			}
			cancel(errors.New("the node is shutting down"))
			<-prepared
			d.node.Stay()
			return sig
		}
	}
}

// prepareRestart returns nil when it is this node's turn and the installed program can start. The wait for the turn may be long, so
// the program rehearses before and after it.
func (d *daemon) prepareRestart(ctx context.Context) error {
	if err := d.checkInstalledBinary(ctx); err != nil {
		return err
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

// reportReload tells "systoled --reload" and "systemctl status" what the log has too.
func (d *daemon) reportReload(file, lead, why string) {
	_ = renameio.WriteFile(filepath.Join(d.conf.RunDir, file), []byte(why+"\n"), 0o644)
	_, _ = sd.SdNotify(false, "STATUS="+lead+strings.ReplaceAll(why, "\n", "; "))
}

// leave ends this node's part in the cluster; another signal ends it at once.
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

// warnOfOutage tells the log and "systemctl status". A signal cannot be asked whether it means that.
func (d *daemon) warnOfOutage() {
	if outage := d.node.Outage().String(); outage != "" {
		d.log.Warn("this shutdown stops services", "reason", outage)
		_, _ = sd.SdNotify(false, "STATUS=This shutdown stops services: "+outage)
	}
}

// leaveEnv tells the next program of a request to leave that came when the restart could no longer be called off. systemd
// would not repeat it.
const leaveEnv = "SYSTOLE_TOLD_TO_LEAVE"

// passOnSignal hands such a request on. One that comes from now until the next program listens ends the process, and the deputy
// takes over: that is better than a request that nobody hears.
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
		default: // newer ones have come
		}
	}
}

// runningProgram is this program, also when another one is installed now.
const runningProgram = "/proc/self/exe"

// execInstalled puts the program that is installed now in the place of this one, or else this one again. It returns only
// when both fail.
func execInstalled(log *slog.Logger) error {
	installed, err := os.Executable() // its path, also when another file is there now
	if err == nil {
		err = syscall.Exec(installed, os.Args, os.Environ())
	}
	log.Error("the installed binary cannot run; continuing with the current one", "err", err)
	return fmt.Errorf("cannot re-execute the daemon: %w", syscall.Exec(runningProgram, os.Args, os.Environ()))
}

// reapInherited sees to the ends of the processes that the program before this one had
// started in this process: nobody else would, and they would seem to live on.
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
