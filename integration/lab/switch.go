package lab

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/integration/lab/line"
)

// Mode is how the power switch behaves for the actions on, off and reboot. The actions status, monitor and list always
// work correctly.
type Mode int

// The modes.
const (
	SwitchOK       Mode = iota
	SwitchSlow          // does it after SwitchDelay
	SwitchFails         // does nothing and returns an error
	SwitchLies          // does nothing, but returns success
	SwitchStaysOff      // cuts the power, and cannot restore it
)

func (m Mode) String() string { return [...]string{"ok", "slow", "fail", "lies", "stays off"}[m] }

// SwitchDelay is how long the slow switch waits before it acts.
const SwitchDelay = 3 * time.Second

// Switch simulates the power switch of all nodes. The fence agent fence_lab calls it. Safe for concurrent use.
type Switch struct {
	lab *Lab

	mu    sync.Mutex
	mode  Mode
	calls []SwitchCall
}

// SwitchCall is one use of the switch.
type SwitchCall struct {
	At           time.Time
	By           string // the node that called fence_lab
	Action, Plug string
	Mode         Mode
	Code         int
	Done         time.Time
}

func (c SwitchCall) String() string {
	return fmt.Sprintf("%s %s asked %s %s, mode %s: exit %d after %v", c.At.Format("15:04:05.000"), c.By, c.Action, c.Plug, c.Mode, c.Code, c.Done.Sub(c.At).Round(time.Millisecond))
}

// Set changes how the switch behaves from now on.
func (s *Switch) Set(m Mode) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mode = m
}

// Calls returns the calls that have ended, in that order. If there are actions, it returns only calls for these.
func (s *Switch) Calls(actions ...string) []SwitchCall {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.calls), func(c SwitchCall) bool {
		return len(actions) > 0 && !slices.Contains(actions, c.Action)
	})
}

// take carries out one call of fence_lab from the node by.
func (s *Switch) take(by string, call line.FenceCall) line.FenceAnswer {
	s.mu.Lock()
	mode := s.mode
	s.mu.Unlock()
	used := SwitchCall{At: time.Now(), By: by, Action: call.Action, Plug: call.Plug, Mode: mode}
	answer := s.act(mode, call)
	used.Code, used.Done = answer.Code, time.Now()
	s.mu.Lock()
	s.calls = append(s.calls, used)
	s.mu.Unlock()
	s.lab.say("power switch: %v", used)
	return answer
}

// The exit codes of the fence agent API.
const (
	fenceDone, fenceFailed, fenceOff = 0, 1, 2
)

func (s *Switch) act(mode Mode, call line.FenceCall) line.FenceAnswer {
	switch call.Action {
	case "monitor":
		return line.FenceAnswer{}
	case "list":
		var names []string
		for _, n := range s.lab.nodes {
			names = append(names, n.Name+",\n")
		}
		return line.FenceAnswer{Out: strings.Join(names, "")}
	}
	n := s.lab.find(call.Plug)
	if n == nil {
		return line.FenceAnswer{Code: fenceFailed, Err: fmt.Sprintf("no plug %q", call.Plug)}
	}
	if call.Action == "status" {
		if n.Running() {
			return line.FenceAnswer{Out: "Status: ON\n"}
		}
		return line.FenceAnswer{Code: fenceOff, Out: "Status: OFF\n"}
	}
	switch mode {
	case SwitchFails:
		return line.FenceAnswer{Code: fenceFailed, Err: "the relay is stuck"}
	case SwitchLies:
		return line.FenceAnswer{}
	}
	if mode == SwitchSlow {
		select {
		case <-time.After(SwitchDelay):
		case <-s.lab.ctx.Done():
			return line.FenceAnswer{Code: fenceFailed, Err: "the lab ends"}
		}
	}
	if call.Action != "on" {
		s.cut(n)
	}
	if call.Action == "off" {
		return line.FenceAnswer{}
	}
	if mode == SwitchStaysOff {
		return line.FenceAnswer{Code: fenceFailed, Err: "the machine does not power on"}
	}
	// Like a real power switch, it does not wait for the node's boot.
	if err := n.switchOn(); err != nil && !n.Running() {
		return line.FenceAnswer{Code: fenceFailed, Err: err.Error()}
	}
	return line.FenceAnswer{}
}

// cut switches a node off, and has the judge look at it if the test has given no reason.
func (s *Switch) cut(n *Node) {
	if expected := n.harmed.Swap(false); !expected && n.Running() && s.lab.ctx.Err() == nil {
		s.lab.running.Go(func() { s.lab.Missed(time.Now(), "needless fencing: %s was switched off although it worked", n.Name) })
	}
	n.switchOff()
}
