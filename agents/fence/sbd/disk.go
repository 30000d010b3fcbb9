// Package sbd fences through shared disks with the program sbd(8). Each node has a slot on each disk, and its sbd resets the
// machine when a fencing message appears there. A [Keeper] makes this machine fenceable, and a [Device] fences the others. A
// fencing succeeds only if the target is known to watch the disks, and the disks' msgwait time has passed.
package sbd

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/agents/support/process"
)

// This file reads and writes one disk.

const (
	// Program is where the distributions install sbd.
	Program = "/usr/sbin/sbd"
	// Signature begins an sbd disk. blkid does not know it.
	Signature = "SBD_SBD_"
	// maxDisks is sbd's limit.
	maxDisks = 3
)

// Paths reads the parameter devices.
func Paths(devices string) ([]string, error) {
	paths := strings.FieldsFunc(devices, func(r rune) bool { return r == ',' || r == ' ' })
	if len(paths) == 0 || len(paths) > maxDisks {
		return nil, errors.New("sbd needs one to three shared disks as its devices, separated by commas")
	}
	plain := regexp.MustCompile(`^/[\w/.:+=@#-]+$`)
	for i, path := range paths {
		if !plain.MatchString(path) {
			return nil, fmt.Errorf("%q is not a disk; give paths such as /dev/disk/by-id/NAME, separated by commas", path)
		}
		if slices.Contains(paths[:i], path) {
			return nil, fmt.Errorf("%s is listed twice; name each disk once", path)
		}
	}
	return paths, nil
}

func majority(disks int) int { return disks/2 + 1 }

// Tool runs a program that must succeed, and returns its output.
type Tool func(ctx context.Context, program string, args ...string) (string, error)

// Installed is the [Tool] that runs this machine's programs.
func Installed(ctx context.Context, program string, args ...string) (string, error) {
	exit, err := process.Run(ctx, process.Command{Path: program, Args: args, Urgent: true})
	switch {
	case err != nil:
		return "", err
	case exit.Killed:
		return "", fmt.Errorf("%s did not finish: %w", program, context.Cause(ctx))
	case exit.Code != 0:
		return "", fmt.Errorf("%s exited with status %d", program, exit.Code)
	}
	return string(exit.Stdout), nil
}

// Header is what "sbd create" has written.
type Header struct {
	UUID              string
	Watchdog, Msgwait time.Duration
}

// ReadHeader parses the output of "sbd dump". It requires msgwait to be at least twice the watchdog timeout, so that a target
// that cannot read its message is reset by its watchdog before the fencing counts as done.
func ReadHeader(path, dump string) (Header, error) {
	h := parseHeader(dump)
	switch {
	case h.UUID == "" || h.Watchdog == 0:
		return h, fmt.Errorf("%s has an sbd header without a UUID or a watchdog timeout; create it again", path)
	case h.Msgwait < 2*h.Watchdog:
		return h, fmt.Errorf("%s has a msgwait of %v; create it again with at least twice its watchdog timeout of %v", path, h.Msgwait, h.Watchdog)
	}
	return h, nil
}

func parseHeader(dump string) (h Header) {
	for line := range strings.Lines(dump) {
		name, value, _ := strings.Cut(line, ":")
		value = strings.TrimSpace(value)
		switch strings.TrimSpace(name) {
		case "UUID":
			h.UUID = value
		case "Timeout (watchdog)":
			h.Watchdog = seconds(value)
		case "Timeout (msgwait)":
			h.Msgwait = seconds(value)
		}
	}
	return h
}

// seconds parses a number of seconds. It returns 0 for any other text.
func seconds(text string) time.Duration {
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return 0
	}
	return time.Duration(n) * time.Second
}

// Message is the command that a slot on the disk holds for its node.
type Message string

// The messages of sbd(8) that matter here.
const (
	Reset     Message = "reset"
	Off       Message = "off"
	crashdump Message = "crashdump"
	nothing   Message = "clear"
)

func (m Message) fatal() bool { return m == Reset || m == Off || m == crashdump }

type slot struct {
	name    string
	message Message
	sender  string
}

func parseSlots(list string) (slots []slot) {
	for line := range strings.Lines(list) {
		if words := strings.Fields(line); len(words) >= 3 {
			slots = append(slots, slot{words[1], Message(words[2]), strings.Join(words[3:], " ")})
		}
	}
	return slots
}

// disk is what one disk had when it was read.
type disk struct {
	Header
	path  string
	slots []slot
}

func (t Tool) read(ctx context.Context, path string) (disk, error) {
	dump, err := t(ctx, Program, "-d", path, "dump")
	if err != nil {
		return disk{}, fmt.Errorf("%s cannot be read, or is not an sbd disk (%w)", path, err)
	}
	h, err := ReadHeader(path, dump)
	if err != nil {
		return disk{Header: h}, err
	}
	list, err := t(ctx, Program, "-d", path, "list")
	if err != nil {
		return disk{}, fmt.Errorf("the slots of %s cannot be read (%w)", path, err)
	}
	return disk{h, path, parseSlots(list)}, nil
}

// slot returns the slot with a name. It ignores case, as sbd does.
func (d disk) slot(name string) (_ slot, found bool) {
	for _, s := range d.slots {
		if strings.EqualFold(s.name, name) {
			return s, true
		}
	}
	return slot{}, false
}

// send writes a message into a slot. sbd returns only after the disk's msgwait has passed.
func (t Tool) send(ctx context.Context, path string, s slot) error {
	args := []string{"-d", path}
	if s.sender != "" {
		args = append(args, "-n", s.sender)
	}
	if _, err := t(ctx, Program, append(args, "message", s.name, string(s.message))...); err != nil {
		return fmt.Errorf("the message to %s on %s was not delivered (%w)", s.name, path, err)
	}
	return nil
}

// mark is a node's record on a disk that its sbd watches the disk until the given boot ends. disks is how many disks it watches
// in all. The mark is stored as the sender's name in an extra slot, "boot:NODE".
type mark struct {
	boot  uint64
	disks int
}

const markFormat = "%d/%d"

func markSlot(node string) string { return "boot:" + node }

func (m mark) String() string { return fmt.Sprintf(markFormat, m.boot, m.disks) }

// mark returns a node's mark, or the zero value if the node has left none.
func (d disk) mark(node string) (m mark) {
	s, _ := d.slot(markSlot(node))
	_, err := fmt.Sscanf(s.sender, markFormat, &m.boot, &m.disks)
	if err != nil || m.disks < 1 || m.disks > maxDisks {
		return mark{}
	}
	return m
}
