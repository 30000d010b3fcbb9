package console

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/spf13/pflag"
	"golang.org/x/net/netutil"

	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/cli"
	"systole/crm/consensus/wake"
)

// Program is the name under which `crm tool` runs the console. systoled starts it if systole.conf sets a console address.
const Program = "console"

// PortAttribute is the node attribute in which systoled publishes the port of its console, for the links of the other nodes.
const PortAttribute = "#console-port"

// These are the file descriptors that systoled passes: a pipe that closes when the daemon exits, and its log.
const (
	daemonPipe = 3
	logFile    = 4
)

// These limits keep slow or numerous clients from exhausting the server.
const (
	maxConnections = 256
	headerTimeout  = 5 * time.Second
	readTimeout    = 15 * time.Second
	writeTimeout   = time.Minute // includes the time for scheduler runs
	idleTimeout    = 2 * time.Minute
	bindTimeout    = 10 * time.Second // the previous console may still hold the port
)

// Run returns the main function of the console's process, which exits with its daemon. Changes are made by running crm.
func Run(crm cli.Program) cli.Program {
	return func(ctx context.Context, stdio *cli.IO, args []string) int {
		fs := pflag.NewFlagSet(Program, pflag.ContinueOnError)
		listen, dir := fs.String("listen", "", ""), fs.String("dir", "", "")
		pipe := os.NewFile(daemonPipe, "lifeline")
		if _, err := pipe.Stat(); err != nil || fs.Parse(args) != nil || *listen == "" {
			stdio.Errorf("systoled starts this process when a console address is set in systole.conf, such as console = [::]:7738")
			return int(exit.Usage)
		}
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		go func() {
			_, _ = io.Copy(io.Discard, pipe) // returns when the daemon exits
			cancel()
		}()
		log := slog.New(slog.NewJSONHandler(os.NewFile(logFile, "log"), nil)).With("part", Program)
		s := &Server{Daemon: api.NewClient(""), Crm: crm, Env: stdio.Env, Log: log}
		if err := s.serve(ctx, *listen, *dir); err != nil {
			stdio.Errorf("%v", err)
			return int(exit.Error)
		}
		return 0
	}
}

// serve serves HTTPS on an address until ctx is done. dir has the certificate.
func (s *Server) serve(ctx context.Context, address, dir string) error {
	certs := certificates{dir: dir, log: s.Log}
	cert, err := certs.get(nil)
	if err != nil {
		return err
	}
	l, err := bind(ctx, address)
	if err != nil {
		return err
	}
	srv := &http.Server{
		Handler: s.Handler(), TLSConfig: &tls.Config{MinVersion: tls.VersionTLS13, GetCertificate: certs.get},
		ReadHeaderTimeout: headerTimeout, ReadTimeout: readTimeout, WriteTimeout: writeTimeout, IdleTimeout: idleTimeout, MaxHeaderBytes: 16 << 10,
		ErrorLog:    slog.NewLogLogger(s.Log.Handler(), slog.LevelDebug), // failed handshakes of port scanners
		BaseContext: func(net.Listener) context.Context { return ctx },
	}
	stop := context.AfterFunc(ctx, func() { srv.Close() })
	defer stop()
	s.Log.Info("serving the console", "addr", l.Addr().String(), "certificate", fingerprint(cert))
	if err := srv.ServeTLS(netutil.LimitListener(l, maxConnections), "", ""); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// bind listens on an address, and retries until bindTimeout.
func bind(ctx context.Context, address string) (net.Listener, error) {
	deadline := time.Now().Add(bindTimeout)
	for {
		l, err := net.Listen("tcp", address)
		if err == nil {
			return l, nil
		}
		if time.Now().After(deadline) || !wake.Sleep(ctx, 100*time.Millisecond) {
			return nil, fmt.Errorf("console = %s in systole.conf: %w", address, err)
		}
	}
}
