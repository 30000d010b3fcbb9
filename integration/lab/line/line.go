// Package line defines the messages between a test of the lab and a node (integration/lab/guest). They go
// over the node's second console, one JSON value a line. The console works even when the test has
// cut the node's network.
package line

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"
)

// Most is the longest line, in bytes. It has room for MostOutput in base64.
const Most = 48 << 20

// MostOutput is how many bytes of a command's output are kept.
const MostOutput = 16 << 20

// MostTyped is the longest line towards the node, in bytes. Longer requests go through a file: with 4 KiB of
// unread input, the console of a User-Mode Linux kernel stops working (seen with 6.1).
const MostTyped = 512

// Request goes from the test to the node. Exactly one of Argv, Cancel, Fenced and File is set.
type Request struct {
	ID      uint64        `json:"id"`
	File    string        `json:"file,omitempty"` // the request is in this file; the node removes it
	Argv    []string      `json:"argv,omitempty"`
	Env     []string      `json:"env,omitempty"` // NAME=value, in addition to the node's own variables
	Stdin   []byte        `json:"stdin,omitempty"`
	Timeout time.Duration `json:"timeout,omitempty"` // 0: none
	// Repeat runs the command again until it succeeds. After the timeout, the reply has the output of the last whole attempt.
	Repeat bool `json:"repeat,omitempty"`
	// Detach starts the command in the background and returns its process ID at once. Its output goes to the
	// file Log, if that is set.
	Detach bool   `json:"detach,omitempty"`
	Log    string `json:"log,omitempty"`

	Cancel bool         `json:"cancel,omitempty"` // kill the command with this ID
	Fenced *FenceAnswer `json:"fenced,omitempty"` // the answer to the node's fence call with this ID
}

// Reply goes from the node to the test. It says that the node is ready, that a command has ended, or that
// fence_lab calls the power switch.
type Reply struct {
	ID    uint64     `json:"id"`
	Ready bool       `json:"ready,omitempty"`
	Code  int        `json:"code"` // exit code, 128+signal, or process number with Detach
	Out   []byte     `json:"out,omitempty"`
	Error string     `json:"error,omitempty"` // why it could not be started or was killed
	Fence *FenceCall `json:"fence,omitempty"`
}

// FenceCall is one call of fence_lab: an action of the fence agent API for a plug.
type FenceCall struct {
	Action string `json:"action"`
	Plug   string `json:"plug"`
}

// FenceAnswer is the output and the exit code of fence_lab.
type FenceAnswer struct {
	Code int    `json:"code"`
	Out  string `json:"out,omitempty"`
	Err  string `json:"err,omitempty"`
}

// Write sends one value.
func Write(w io.Writer, value any) error {
	b, err := json.Marshal(value)
	if err != nil {
		return err
	}
	_, err = w.Write(append(b, '\n'))
	return err
}

// Reader reads values line by line.
type Reader struct{ s *bufio.Scanner }

// NewReader reads from r.
func NewReader(r io.Reader) *Reader {
	s := bufio.NewScanner(r)
	s.Buffer(make([]byte, 64<<10), Most)
	return &Reader{s}
}

// Read reads the next message into value. It returns io.EOF at the end. It skips lines that are not JSON
// objects, because the kernel may print messages on any console.
func (r *Reader) Read(value any) error {
	for r.s.Scan() {
		b := r.s.Bytes()
		if len(b) == 0 || b[0] != '{' {
			continue
		}
		if err := json.Unmarshal(b, value); err != nil {
			return fmt.Errorf("console line: %w", err)
		}
		return nil
	}
	return ended(r.s.Err())
}

func ended(err error) error {
	if err == nil {
		return io.EOF
	}
	return errors.Join(errors.New("read the console"), err)
}

// SwitchPassword is the only password that fence_lab accepts. It also works without one.
const SwitchPassword = "open-sesame"
