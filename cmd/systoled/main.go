// Command systoled is the daemon of a Systole node: it reads the configuration
// and the cluster directory, opens the network, the store and the local socket,
// and runs crm/node with them.
//
// SIGTERM shuts the node down cleanly: its resources move away first. A second SIGTERM ends the daemon at once.
// SIGHUP restarts the daemon while the resources keep running. The installed binary first does a dry run of its start,
// the DC extends this node's lease, and then that binary replaces the process. "systoled --reload PID" sends SIGHUP,
// and waits until the node is back.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"systole/agents"
	"systole/conf"
	"systole/conf/release"
	"systole/crm/api/exit"
	"systole/crm/consensus/store"
	"systole/crm/service/standby/datasearch"
	"systole/crm/service/standby/localaccounts"
)

func main() {
	if ran, code := agents.RunChild(); ran { // one of the small processes of native agents
		os.Exit(code)
	}
	switch os.Getenv(childEnv) {
	case deputyName:
		os.Exit(deputyMain())
	case datasearch.ChildName:
		os.Exit(datasearch.RunChild())
	case localaccounts.ChildName:
		os.Exit(localaccounts.RunChild())
	}
	os.Exit(run(os.Args[1:], os.Stdout, os.Stderr))
}

// run parses the command line, runs the daemon or one of its helper modes, and returns the exit status.
func run(args []string, stdout, stderr io.Writer) int {
	flags := flag.NewFlagSet("systoled", flag.ContinueOnError)
	flags.SetOutput(stderr)
	path := flags.String("config", cmp.Or(os.Getenv("SYSTOLE_CONF"), conf.Path), "configuration `file`; a missing file is treated as empty")
	witness := flags.Bool("witness", false, "vote, but run no resources (same as witness = yes in the configuration)")
	format := flags.String("log-format", "", "log format, text or json; overrides the configuration file (default: text on a terminal and in the journal, json elsewhere)")
	reloadPID := flags.Int("reload", 0, "restart the daemon that has this `PID`, using the installed binary, and wait until the node is back in the cluster")
	trial := flags.Bool(rehearseFlag, false, "check whether this binary could replace the running daemon (used by the daemon before a reload)")
	version := flags.Bool("version", false, "print the version and exit")
	switch err := flags.Parse(args); {
	case errors.Is(err, flag.ErrHelp):
		return int(exit.OK)
	case err != nil || flags.NArg() > 0:
		return int(exit.Usage)
	}
	if *version {
		fmt.Fprintln(stdout, "systoled", release.Full())
		return int(exit.OK)
	}
	cfg, err := conf.Load(*path)
	if err != nil {
		printError(stderr, err.Error())
		return int(exit.Config)
	}
	cfg.LogFormat = cmp.Or(*format, cfg.LogFormat)
	cfg.Witness = cfg.Witness || *witness
	if *reloadPID > 0 {
		return reload(cfg, *reloadPID, stderr)
	}
	if *trial {
		return rehearse(cfg, os.Stdin, stdout, stderr)
	}
	log := newLog(stderr, cfg.LogFormat, cfg.LogLevel)

	reapInherited()
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP)
	inheritSignal(signals)
	d := daemon{conf: cfg, log: log, signals: signals}
	err = d.run(context.Background())
	restartGranted := err == nil && d.reexec.Load()
	if restartGranted || errors.Is(err, store.ErrDiscarded) {
		passOnSignal(signals)
		err = execInstalled(log)
	}
	switch {
	case err == nil:
		return int(exit.OK)
	case needsRepair(err) && !d.mustFeedWatchdog(): // systemd does not restart the daemon after this exit status
		printError(stderr, err.Error())
		return int(exit.Config)
	}
	log.Error("the daemon is exiting with an error", "err", err)
	if d.node == nil && isTransient(err) || needsRepair(err) {
		time.Sleep(retryDelay) // systemd restarts the daemon, which will probably fail again
	}
	return int(exit.Of(err))
}
