package filesystem

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"systole/agents/internal/mounts"
	"systole/agents/internal/proc"
)

// This file predicts what would block a stop, or be killed by it. It does not touch the mounted file system.

// Holder is something that uses a mounted file system.
type Holder struct {
	// Text is a clause for people: "it is also mounted on /mnt".
	Text string
	// Blocks means that a stop would fail. Otherwise it would end the process.
	Blocks bool
	// PIDs are the processes with which the holder would go away; none for the kernel.
	PIDs []int
	// Container means that they have a process namespace of their own.
	Container bool
}

// Holders returns what would still use the file system if it were stopped now. first lists the mount points of the resources
// that the cluster stops before this one; their mounts do not count.
func Holders(ctx context.Context, params map[string]string, first []string) ([]Holder, error) {
	c, err := read(params)
	if err != nil {
		return nil, err
	}
	p, err := New(Config{}).locate(ctx, &c)
	isAbove := func(dir string) bool { return dir != c.dir && mounts.Under(c.dir, dir) }
	switch {
	case err != nil, p.state == absent, p.state == foreign:
		return nil, err
	case p.state == unreachable && !slices.ContainsFunc(first, isAbove):
		return []Holder{{Text: p.why, Blocks: true}}, nil
	}
	t, err := mounts.Read()
	if err != nil {
		return nil, err
	}
	unmounted := t.Unmounts(p.Mount)
	for _, dir := range first {
		if m, mounted := t.At(dir); mounted {
			unmounted = append(unmounted, t.Unmounts(m)...)
		}
	}
	var all []Holder
	if c.kind() == onBlock {
		all = slices.Concat(otherMounts(t, p.Dev, unmounted), overlays(t, c.dir, unmounted))
	}
	if c.kind() != onNetwork || !c.force { // otherwise it is unmounted lazily
		all = slices.Concat(all, loopDevices(c.dir, unmounted), swapFiles(c.dir))
	}
	users, err := mounts.LikelyUsers(ctx, c.dir)
	for _, u := range users {
		if u.PID != os.Getpid() && u.Parent != os.Getpid() { // skip this process and its own checks
			all = append(all, Holder{Text: proc.Describe(u.Process) + " uses it", Blocks: !c.force, PIDs: []int{u.PID}, Container: inOtherPIDNamespace(u.PID)})
		}
	}
	return all, err
}

// otherMounts lists the other mounts of the device, which would make [Agent.checkReleased] fail.
func otherMounts(t mounts.Table, dev string, unmounted []mounts.Mount) (all []Holder) {
	here, elsewhere := t.Remains(dev, unmounted)
	for _, m := range here {
		all = append(all, Holder{Text: "it is also mounted on " + m.Point, Blocks: true})
	}
	for _, ns := range elsewhere {
		if p, lives := proc.Find(ns.PIDs[0]); lives {
			all = append(all, Holder{Text: proc.Describe(p) + " has it mounted in a container or another mount namespace",
				Blocks: true, PIDs: ns.PIDs, Container: slices.ContainsFunc(ns.PIDs, inOtherPIDNamespace)})
		}
	}
	return all
}

// overlays lists the overlay mounts with a layer below dir, which keep the file system in use after its unmount.
func overlays(t mounts.Table, dir string, unmounted []mounts.Mount) (all []Holder) {
	namesLayer := func(option string) bool {
		_, layers, _ := strings.Cut(option, "=")
		return slices.ContainsFunc(strings.Split(layers, ":"), func(layer string) bool { return mounts.Under(mounts.Unescape(layer), dir) })
	}
	for _, m := range t {
		stays := !slices.ContainsFunc(unmounted, func(u mounts.Mount) bool { return u.ID == m.ID })
		if m.Type == "overlay" && stays && slices.ContainsFunc(m.Super, namesLayer) {
			all = append(all, Holder{Text: "the overlay on " + m.Point + " has a layer on it", Blocks: true})
		}
	}
	return all
}

func inOtherPIDNamespace(pid int) bool {
	own, _ := os.Readlink("/proc/self/ns/pid")
	its, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/pid", pid))
	return err == nil && its != own
}

func loopDevices(dir string, unmounted []mounts.Mount) (all []Holder) {
	loops, _ := filepath.Glob("/sys/block/loop*")
	for _, loop := range loops {
		text, _ := os.ReadFile(loop + "/loop/backing_file")
		file, device := strings.TrimSpace(string(text)), "/dev/"+filepath.Base(loop)
		if mounts.Under(file, dir) && !slices.ContainsFunc(unmounted, func(m mounts.Mount) bool { return m.Source == device }) {
			all = append(all, Holder{Text: "the loop device " + device + " uses " + file, Blocks: true})
		}
	}
	return all
}

func swapFiles(dir string) (all []Holder) {
	table, _ := os.ReadFile("/proc/swaps")
	for word := range strings.FieldsSeq(string(table)) {
		if file := mounts.Unescape(word); mounts.Under(file, dir) {
			all = append(all, Holder{Text: file + " is an active swap file", Blocks: true})
		}
	}
	return all
}
