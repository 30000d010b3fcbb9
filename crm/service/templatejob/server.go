// Package templatejob lets crm template work on all machines of a site from one of them. A [Server] in each daemon
// starts the jobs of its machine as processes, and [Run] follows one from the command. See DESIGN.md.
package templatejob

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"sync"

	"golang.org/x/sys/unix"

	"systole/agents/support/process"
	"systole/crm/api"
	"systole/crm/service/rpc"
	"systole/resources"
)

// A job is the process "crm template work". It reads its order (what it is to do) from OrderFD, and writes to OutputFD.
const (
	Command  = "work"
	OrderFD  = 3
	OutputFD = 4
)

// AdminPath is where [Server.AdminHandler] is mounted.
const AdminPath = api.PathCluster + "template-job"

// request starts a job if it has an Order. Otherwise it asks for the job's output from Offset on.
type request struct {
	Node      string `json:"node"`
	ID        string `json:"id"`
	Order     []byte `json:"order,omitempty"`
	Offset    int64  `json:"offset,omitempty"`
	Interrupt bool   `json:"interrupt,omitempty"`
}

type progress struct {
	Output []byte `json:"output"`
	Ended  bool   `json:"ended"` // the job has exited, and Output reaches the end
}

var jobRoute = rpc.Route[request, progress]{Path: rpc.Prefix + "template-job"}

// Server starts the jobs of this machine. Its state is in Dir, so the next daemon can answer for them.
type Server struct {
	Node string
	// Dir has a file with the output of each job, and one with its process ID. A boot must empty it.
	Dir string
	// Program returns the path of crm, and Env is its environment.
	Program func() (string, error)
	Env     []string
	// Peers is an HTTP client whose URL host is a node name.
	Peers *http.Client

	starting sync.Mutex
}

// Mount adds the route that other nodes ask.
func (s *Server) Mount(mux *rpc.Mux) { jobRoute.Mount(mux, s.answer) }

// AdminHandler answers [Run], for root only.
func (s *Server) AdminHandler() http.Handler {
	return rpc.RootOnly("run a template", rpc.Endpoint(api.MaxBody, func(ctx context.Context, r request) (progress, error) {
		return jobRoute.Local(s.Node, s.answer).Ask(ctx, s.Peers, r.Node, r)
	}))
}

var jobID = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Z0-9]{1,64}$`) })

func (s *Server) answer(ctx context.Context, r request) (progress, error) {
	if !jobID().MatchString(r.ID) {
		return progress{}, &api.Error{Code: api.CodeUsage, Message: fmt.Sprintf("%q is not the ID of a job", r.ID)}
	}
	outputFile := filepath.Join(s.Dir, r.ID)
	if r.Order != nil {
		return progress{}, s.start(ctx, outputFile, r.Order)
	}
	return follow(outputFile, r)
}

// scopeMark gives the jobs their systemd scope. No resource can have that name.
const scopeMark = "template/crm:template"

// start does nothing if the job exists, because a request whose answer was lost is repeated.
func (s *Server) start(ctx context.Context, outputFile string, order []byte) error {
	s.starting.Lock()
	defer s.starting.Unlock()
	if _, err := os.Stat(outputFile); err == nil {
		return nil
	}
	program, err := s.Program()
	if err == nil {
		err = os.MkdirAll(s.Dir, 0o700)
	}
	if err != nil {
		return err
	}
	s.removeEndedJobs()
	output, err := os.OpenFile(outputFile, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer output.Close()
	// The job inherits this lock and holds it until it exits, which is how follow knows whether it still runs.
	if err := unix.Flock(int(output.Fd()), unix.LOCK_EX); err != nil {
		return err
	}
	orderReader, orderWriter, err := os.Pipe()
	if err != nil {
		return err
	}
	defer orderWriter.Close()
	pid, err := process.Spawn(resources.WithMark(ctx, scopeMark), process.Command{
		Path: program, Args: []string{"template", Command}, Env: s.Env,
		Files: []*os.File{orderReader, output}, Service: true,
	})
	orderReader.Close() // so that the write below fails if the job has exited
	if err != nil {
		return errors.Join(err, os.Remove(outputFile))
	}
	if err := os.WriteFile(pidFile(outputFile), []byte(strconv.Itoa(pid)), 0o600); err != nil {
		return err // the job gets no order, and exits
	}
	_, err = orderWriter.Write(order)
	return err
}

func pidFile(outputFile string) string { return outputFile + ".pid" }

// keptJobs is how many ended jobs stay readable. More than one, because a command may not have read its job's end yet.
const keptJobs = 16

func (s *Server) removeEndedJobs() {
	pidFiles, _ := filepath.Glob(pidFile(filepath.Join(s.Dir, "*"))) // sorted, and so by age; see newID
	for _, file := range pidFiles[:max(0, len(pidFiles)-keptJobs)] {
		outputFile := file[:len(file)-len(filepath.Ext(file))]
		if p, err := follow(outputFile, request{}); err == nil && p.Ended {
			_ = errors.Join(os.Remove(outputFile), os.Remove(file)) // the next start tries again
		}
	}
}

// maxOutput is the most that one answer has.
const maxOutput = 256 << 10

// follow returns a job's output from r.Offset on, and interrupts the job if r asks for that.
func follow(outputFile string, r request) (progress, error) {
	output, err := os.Open(outputFile)
	if errors.Is(err, os.ErrNotExist) {
		return progress{}, &api.Error{Code: api.CodeNoSuch, Message: "the job is gone; the machine may have rebooted"}
	} else if err != nil {
		return progress{}, err
	}
	defer output.Close()
	// The lock is free once the job has exited. It is tested before the output is read, so that none is missed.
	hasExited := unix.Flock(int(output.Fd()), unix.LOCK_SH|unix.LOCK_NB) == nil
	if r.Interrupt && !hasExited {
		text, _ := os.ReadFile(pidFile(outputFile))
		if pid, err := strconv.Atoi(string(text)); err == nil && pid > 1 {
			_ = unix.Kill(pid, unix.SIGTERM) // an error says that it has just exited
		}
	}
	text, err := io.ReadAll(io.NewSectionReader(output, r.Offset, maxOutput))
	return progress{Output: text, Ended: hasExited && len(text) < maxOutput}, err
}
