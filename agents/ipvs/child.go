package ipvs

import (
	"context"
	"fmt"
	"log/slog"
	"log/syslog"
	"net"
	"os"
	"os/signal"
	"syscall"
	"time"

	"systole/agents/ipvs/connsync"
	"systole/agents/ipvs/control"
	"systole/agents/ipvs/kernel"
	"systole/agents/ipvs/table"
)

// ChildName is the value of the environment variable SYSTOLE_CHILD that makes agents.RunChild call [Child].
const ChildName = "ipvs"

const (
	envResource  = "SYSTOLE_IPVS_RESOURCE"
	envDir       = "SYSTOLE_IPVS_DIR" // the agent also identifies its process by this
	envRespawned = "SYSTOLE_IPVS_AGAIN"
)

// Child is the main function of the load balancer's background process, and returns its exit status. It serves requests on
// descriptor 3. On SIGTERM it exits and leaves the kernel's state as it is.
func Child() int {
	log := childLog()
	if err := child(log); err != nil {
		log.Error(err.Error())
		fmt.Fprintln(os.Stderr, "ipvs:", err)
		return 1
	}
	return 0
}

// child loads the state file of an earlier process, if any, and runs the reconciler and the control socket.
func child(log *slog.Logger) error {
	resource, dir := os.Getenv(envResource), os.Getenv(envDir)
	listener, err := net.FileListener(os.NewFile(3, "ipvs.sock"))
	if err != nil {
		return err
	}
	defer listener.Close()
	handle, err := kernel.Open()
	if err != nil {
		return err
	}
	defer handle.Close()
	path := control.Record(dir, resource)
	k := newReconciler(resource, path, handle, log.With("rsc", resource))
	k.connections = kernel.Forwarded
	k.openSync = func(d table.Daemon) (syncGroup, error) { return connsync.Open(d) }
	r, err := readRecord(path)
	if err != nil {
		return err
	}
	if r != nil {
		k.record = *r
	}
	if os.Getenv(envRespawned) != "" {
		k.record.Respawned = time.Now()
		k.events.add("the director's process died and was restarted")
		if err := k.record.write(path); err != nil {
			return err
		}
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	go control.Serve(listener, func(r control.Request) control.Answer { // its connections end with the process
		answer := make(chan control.Answer, 1)
		k.requests <- request{r, answer}
		return <-answer
	})
	if err := k.run(ctx); err != nil && ctx.Err() == nil {
		return err
	}
	return nil
}

// childLog returns a logger that writes to syslog, or one that discards if there is no syslog.
func childLog() *slog.Logger {
	w, err := syslog.New(syslog.LOG_DAEMON|syslog.LOG_INFO, "systole-ipvs")
	if err != nil {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{} // syslog adds its own timestamp
		}
		return a
	}}))
}
