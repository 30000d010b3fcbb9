package httpd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"systole/agents/support/nofollow"
)

// This file is the small web server of the agent httpd. It runs in a process of its own: the agent starts this program
// again, and agents.RunChild then calls Child. It must never depend on the daemon, which may end and
// start again while the server goes on.

// ChildName is the value of the environment variable SYSTOLE_CHILD for the server.
const ChildName = "httpd"

const (
	envPage    = "SYSTOLE_HTTPD_PAGE"
	envRoot    = "SYSTOLE_HTTPD_ROOT"
	envNode    = "SYSTOLE_HTTPD_NODE"
	envPIDFile = "SYSTOLE_HTTPD_PIDFILE" // also identifies the server: see healthPath

	// healthPath is a page that returns the path of the pid file, so that the monitor can recognize its own server.
	healthPath = "/.systole/health"
	// drainTime is how long requests that have begun may go on after the signal TERM.
	drainTime = 500 * time.Millisecond
)

func (s server) environ() []string {
	return []string{
		"SYSTOLE_CHILD=" + ChildName, envPage + "=" + s.page,
		envRoot + "=" + s.root, envNode + "=" + s.node, envPIDFile + "=" + s.pidfile,
	}
}

// File descriptors that the agent gives the server: the socket on which it listens, and a pipe that it closes when it
// is ready.
const (
	socketFD = 3
	readyFD  = 4
)

// Child runs the server until the signal TERM. It returns the exit status.
func Child() int {
	_ = os.WriteFile("/proc/self/comm", []byte(Metadata.Name), 0) // the name in ps and killall, which would be "exe"
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	socket := os.NewFile(socketFD, "socket")
	l, err := net.FileListener(socket)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	socket.Close()
	serving := serve(l, handler(os.Getenv(envPage), os.Getenv(envRoot), os.Getenv(envNode), os.Getenv(envPIDFile)))
	os.NewFile(readyFD, "ready").Close()
	<-ctx.Done()
	serving.shutdown()
	return 0
}

type runningServer struct{ srv *http.Server }

func serve(l net.Listener, h http.Handler) runningServer {
	s := runningServer{&http.Server{Handler: h, ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute, ErrorLog: log.New(io.Discard, "", 0)}}
	go s.srv.Serve(l) // returns after shutdown
	return s
}

// shutdown accepts no more requests, and waits for those that have begun, at most for drainTime.
func (s runningServer) shutdown() {
	drain, cancel := context.WithTimeout(context.Background(), drainTime)
	defer cancel()
	if s.srv.Shutdown(drain) != nil {
		s.srv.Close()
	}
}

// handler returns the page, or the files below root if that is set.
func handler(page, root, node, identity string) http.Handler {
	page = strings.ReplaceAll(page, "%n", node)
	files := http.FileServer(docroot(root))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Served-By", node)
		switch {
		case r.URL.Path == healthPath:
			fmt.Fprint(w, identity)
		case root != "":
			files.ServeHTTP(w, r)
		default:
			w.Header().Set("Content-Type", "text/plain; charset=utf-8")
			fmt.Fprint(w, page)
		}
	})
}

// docroot is like [http.Dir], but refuses symbolic links that are unsafe to follow, because the server runs as root.
type docroot string

func (d docroot) Open(name string) (http.File, error) {
	f, err := nofollow.Open(filepath.Join(string(d), filepath.Clean("/"+name)))
	switch {
	case errors.Is(err, nofollow.ErrLink):
		return nil, fs.ErrPermission
	case errors.Is(err, syscall.ENOTDIR):
		return nil, fs.ErrNotExist
	case err != nil:
		return nil, err
	}
	return f, nil
}
