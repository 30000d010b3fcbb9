package lab

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"systole/integration/lab/line"
)

// errNoPower is the error of all commands for a node that is switched off.
var errNoPower = errors.New("the node has no power")

const (
	// commandWithin is how long a command may take if its context has no limit.
	commandWithin = 5 * time.Minute
	// sendWithin is how long a line may wait for room in the console. A frozen node does not read it.
	sendWithin = 5 * time.Second
)

// console is the test's end of a node's second console, from a boot until the node is off.
// Only its method read reads from it.
type console struct {
	conn net.Conn
	// dir is a directory of the node, as it is called outside and inside.
	dir, inside string

	fence func(line.FenceCall) line.FenceAnswer
	ready chan struct{} // closed when the node has answered for the first time
	gone  chan struct{} // closed when the node is off

	send sync.Mutex // one line at a time

	mu      sync.Mutex
	nextID  uint64
	waiting map[uint64]chan line.Reply
}

// newConsole returns the test's end and the file for the node.
func newConsole(dir, inside string, fence func(line.FenceCall) line.FenceAnswer) (*console, *os.File, error) {
	ends, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, err
	}
	ours := os.NewFile(uintptr(ends[0]), "console")
	theirs := os.NewFile(uintptr(ends[1]), "console")
	conn, err := net.FileConn(ours)
	ours.Close()
	if err != nil {
		theirs.Close()
		return nil, nil, err
	}
	c := &console{
		conn: conn, dir: dir, inside: inside, fence: fence, waiting: map[uint64]chan line.Reply{},
		ready: make(chan struct{}), gone: make(chan struct{}),
	}
	go c.read()
	return c, theirs, nil
}

func (c *console) read() {
	defer close(c.gone)
	in := line.NewReader(c.conn)
	for {
		var r line.Reply
		if in.Read(&r) != nil {
			return
		}
		switch {
		case r.Ready:
			close(c.ready)
		case r.Fence != nil:
			// Not in this goroutine: the call may switch off the node it came from, and wait for that.
			go func() {
				answer := c.fence(*r.Fence)
				c.write(line.Request{ID: r.ID, Fenced: &answer})
			}()
		default:
			c.mu.Lock()
			ch := c.waiting[r.ID]
			delete(c.waiting, r.ID)
			c.mu.Unlock()
			if ch != nil {
				ch <- r // has room for one
			}
		}
	}
}

// write sends a request over the console, or as a file if it is long.
func (c *console) write(req line.Request) error {
	b, err := json.Marshal(req)
	if err != nil {
		return err
	}
	if len(b) > line.MostTyped {
		name := fmt.Sprintf("request.%d", req.ID)
		if req.Fenced != nil {
			name = fmt.Sprintf("fenced.%d", req.ID) // the node numbers its own calls, so these need other names
		}
		if err := os.WriteFile(filepath.Join(c.dir, name), b, 0o600); err != nil {
			return err
		}
		req = line.Request{ID: req.ID, File: path.Join(c.inside, name)}
	}
	c.send.Lock()
	defer c.send.Unlock()
	c.conn.SetWriteDeadline(time.Now().Add(sendWithin))
	return line.Write(c.conn, req)
}

// close ends the console. Everybody who waits for an answer gets errNoPower.
func (c *console) close() {
	c.conn.Close()
	<-c.gone
}

// do sends a request and waits for its reply. When ctx ends, the command is killed.
func (c *console) do(ctx context.Context, req line.Request) (line.Reply, error) {
	// Until the node has set up its console, that echoes what it gets, and may fill up and never be read again.
	select {
	case <-c.ready:
	case <-c.gone:
		return line.Reply{}, errNoPower
	case <-ctx.Done():
		return line.Reply{}, context.Cause(ctx)
	}
	if end, ok := ctx.Deadline(); ok && req.Timeout == 0 {
		req.Timeout = time.Until(end) // then the node kills it even if the cancellation does not arrive
	}
	ch := make(chan line.Reply, 1)
	c.mu.Lock()
	c.nextID++
	req.ID = c.nextID
	c.waiting[req.ID] = ch
	c.mu.Unlock()
	if err := c.write(req); err != nil {
		return line.Reply{}, errors.Join(errNoPower, err)
	}
	select {
	case r := <-ch:
		if r.Error != "" {
			return r, errors.New(r.Error)
		}
		return r, nil
	case <-c.gone:
		return line.Reply{}, errNoPower
	case <-ctx.Done():
		c.mu.Lock()
		delete(c.waiting, req.ID)
		c.mu.Unlock()
		c.write(line.Request{ID: req.ID, Cancel: true})
		return line.Reply{}, context.Cause(ctx)
	}
}

// ExitError says that a command run in a node ended with a code other than 0.
type ExitError struct {
	Node, Command string
	Code          int // 128 plus the signal's number, if a signal ended it
	Output        string
}

func (e *ExitError) Error() string {
	return fmt.Sprintf("%s: %s: exit code %d: %s", e.Node, e.Command, e.Code, strings.TrimSpace(e.Output))
}

// do sends a request to the node, if it is on. It never waits without a limit.
func (n *Node) do(ctx context.Context, req line.Request) (line.Reply, error) {
	n.mu.Lock()
	m := n.machine
	n.mu.Unlock()
	if m == nil {
		return line.Reply{}, errNoPower
	}
	if _, limited := ctx.Deadline(); !limited {
		var cancel context.CancelFunc
		ctx, cancel = n.lab.Within(ctx, commandWithin)
		defer cancel()
	}
	return m.console.do(ctx, req)
}

// Run runs a command in the node and returns its standard output and standard error together. It does not
// need the node's network. An exit code other than 0 is an [*ExitError]. When ctx ends, the command is killed.
func (n *Node) Run(ctx context.Context, argv ...string) (string, error) {
	return n.Feed(ctx, "", argv...)
}

// Feed is like [Node.Run], with standard input.
func (n *Node) Feed(ctx context.Context, stdin string, argv ...string) (string, error) {
	r, err := n.do(ctx, line.Request{Argv: argv, Env: n.Env, Stdin: []byte(stdin)})
	out := string(r.Out)
	command := strings.Join(argv, " ")
	if err != nil {
		return out, fmt.Errorf("%s: %s: %w", n.Name, command, err)
	}
	if r.Code != 0 {
		return out, &ExitError{n.Name, command, r.Code, out}
	}
	return out, nil
}

// Shell runs a shell script as [Node.Run] does.
func (n *Node) Shell(ctx context.Context, script string) (string, error) {
	return n.Run(ctx, "/bin/sh", "-c", script)
}

// Await has the node repeat a shell script until it succeeds. If that takes longer than within, the error has its last output.
func (n *Node) Await(ctx context.Context, script string, within time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, within+sendWithin) // the node gives up first
	defer cancel()
	r, err := n.do(ctx, line.Request{Argv: []string{"/bin/sh", "-c", script}, Env: n.Env, Repeat: true, Timeout: within})
	if err != nil {
		return fmt.Errorf("%w\n%s", err, r.Out)
	}
	return nil
}

// Spawn starts a command in the background and returns its process ID in the node. Its output
// goes to the file logName among the node's logs.
func (n *Node) Spawn(ctx context.Context, logName string, argv ...string) (int, error) {
	req := line.Request{Argv: argv, Env: n.Env, Detach: true}
	if logName != "" {
		req.Log = n.inside(logName)
	}
	r, err := n.do(ctx, req)
	if err != nil {
		return 0, fmt.Errorf("%s: %s: %w", n.Name, strings.Join(argv, " "), err)
	}
	return r.Code, nil
}
