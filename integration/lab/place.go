package lab

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// place sets the processor and the priority of a machine that was just started. Its child processes
// inherit both.
//
// Each machine runs on a single processor. At each system call and page fault in the machine, its kernel and its
// program wake each other. If they are on different processors, that takes several times longer on a virtual
// machine: starting a program takes 60 ms, and 23 ms on a single processor. The machines are
// distributed over the processors by their numbers.
func (n *Node) place(pid int) error {
	return errors.Join(n.onOneProcessor(pid), n.yield(pid))
}

func (n *Node) onOneProcessor(pid int) error {
	var ours unix.CPUSet
	if err := unix.SchedGetaffinity(0, &ours); err != nil {
		return fmt.Errorf("cannot find out the number of processors: %w", err)
	}
	one, cpu := turn(ours, n.number)
	return errors.Join(unix.SchedSetaffinity(pid, one), n.lab.throttle(pid, cpu))
}

// ShareProcessor moves a running machine to the processor of another one, until it boots again. A test uses it to leave
// a processor to the machine whose time it measures.
func (n *Node) ShareProcessor(with *Node) error {
	session, err := n.Pid()
	if err != nil {
		return err
	}
	var ours unix.CPUSet
	if err := unix.SchedGetaffinity(0, &ours); err != nil {
		return fmt.Errorf("cannot find out the number of processors: %w", err)
	}
	one, _ := turn(ours, with.number)
	threads, err := filepath.Glob("/proc/[0-9]*/task/*")
	for _, path := range threads {
		thread, _ := strconv.Atoi(filepath.Base(path))
		if its, _ := unix.Getsid(thread); its == session {
			_ = unix.SchedSetaffinity(thread, one) // it may have ended
		}
	}
	return err
}

// turn returns the processor for machine number n, which counts from 1. The set must not be empty.
func turn(of unix.CPUSet, n int) (one *unix.CPUSet, cpu int) {
	one = new(unix.CPUSet)
	skip := (n - 1) % of.Count()
	for ; ; cpu++ {
		if !of.IsSet(cpu) {
			continue
		}
		if skip == 0 {
			one.Set(cpu)
			return one, cpu
		}
		skip--
	}
}

// yield lowers the priority of a machine by its Nice. Each machine is a session. With sched_autogroup_enabled, which
// most distributions set, the kernel first divides the processor time among sessions. Then only the
// priority of the session counts, so yield sets that too.
func (n *Node) yield(pid int) error {
	var errs []error
	if ours, err := os.ReadFile("/proc/self/autogroup"); err == nil {
		var group, nice int
		if _, err := fmt.Sscanf(string(ours), "/autogroup-%d nice %d", &group, &nice); err == nil {
			value := strconv.Itoa(max(-20, min(19, nice+n.Nice)))
			errs = append(errs, os.WriteFile(fmt.Sprintf("/proc/%d/autogroup", pid), []byte(value), 0o644))
		}
	}
	if n.Nice != 0 {
		const kernelCounts = 20 // getpriority(2) answers 20 - nice
		now, err := syscall.Getpriority(syscall.PRIO_PROCESS, pid)
		errs = append(errs, err, syscall.Setpriority(syscall.PRIO_PROCESS, pid, kernelCounts-now+n.Nice))
	}
	return errors.Join(errs...)
}
