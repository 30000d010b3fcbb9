package datastep

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
)

// Settle is the last storage step of --remove, after [Delete]. It lets this machine run the service without the cluster: it
// writes the NFS exports to /etc/exports.d and, with --keep-storage, the mounts to /etc/fstab.
type Settle struct {
	Service Service
	Units   []string
	Dirs    []string
	Exports []Export
}

// Export is a directory that the machine's own NFS server is to export.
type Export struct {
	Dir     string
	Clients []string
	Options string
	FSID    string
}

func (s Settle) Run(ctx context.Context, h Host) error {
	return s.Service.locked(ctx, h, s.keepStorage, s.export)
}

// keepStorage makes the mounts permanent that [Delete] has recorded in fstabFile. Without that file, it does nothing.
func (s Settle) keepStorage(ctx context.Context, h Host) error {
	entries, err := linesOf(s.Service.Storage.fstabFile())
	if entries == nil {
		return err
	}
	ops := []operation{s.leaveMirror}
	for _, unit := range s.Units {
		ops = append(ops, s.requireMounts(unit))
	}
	for _, entry := range entries {
		ops = append(ops, mountPermanently(entry))
	}
	return h.inOrder(ctx, ops...)
}

// leaveMirror turns this machine's half of a DRBD mirror into an ordinary disk, by wiping DRBD's signature, and mounts it.
func (s Settle) leaveMirror(ctx context.Context, h Host) error {
	disk := s.Service.Storage
	if disk.Kind != Mirrored {
		return nil
	}
	if mounted, err := h.isMounted(ctx, disk.Mount); mounted || err != nil {
		return err
	}
	return h.inOrder(ctx,
		program("wipefs", "--quiet", "--all", "--types", "drbd", disk.Source),
		program("mount", "-t", "ext4", "-o", disk.Options, disk.Source, disk.Mount))
}

// requireMounts makes a unit depend on the mounts, so that it cannot start on the outdated local files beneath them.
func (s Settle) requireMounts(unit string) operation {
	return func(ctx context.Context, h Host) error {
		id, err := h.output(ctx, "systemctl", "show", "--value", "--property=Id", unit)
		if err != nil {
			return err
		}
		dropIn := h.systemPath("etc/systemd/system", id+".d", "storage.conf")
		return s.writeKeeping(ctx, h, dropIn, "[Unit]\nRequiresMountsFor="+strings.Join(s.Dirs, " ")+"\n")
	}
}

// mountPermanently adds a line to /etc/fstab, and mounts it.
func mountPermanently(entry string) operation {
	return func(ctx context.Context, h Host) error {
		fields := strings.Fields(entry)
		if len(fields) < 2 {
			return fmt.Errorf("%q is not a line for /etc/fstab", entry)
		}
		if err := addLine(h.systemPath("etc/fstab"), entry); err != nil {
			return err
		}
		dir := fields[1]
		if mounted, err := h.isMounted(ctx, dir); mounted || err != nil {
			return err
		}
		h.lock = nil // mount may start a daemon, which would inherit the lock and hold it forever
		return h.run(ctx, "mount", "--target", dir)
	}
}

// export writes the service's exports file, without the directories that are already in /etc/exports.
func (s Settle) export(ctx context.Context, h Host) error {
	if len(s.Exports) == 0 {
		return nil
	}
	own, err := linesOf(h.systemPath("etc/exports"))
	if err != nil {
		return err
	}
	text := ""
	for _, e := range s.Exports {
		if !slices.ContainsFunc(own, e.isExportedBy) {
			text += e.line()
		}
	}
	return s.writeKeeping(ctx, h, h.systemPath("etc/exports.d", s.Service.Name+".exports"), text)
}

// writeKeeping writes a file whose name the owner may have used too. Another text is kept as FILE.before-NAME.
func (s Settle) writeKeeping(ctx context.Context, h Host, path, text string) error {
	switch old, err := os.ReadFile(path); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return err
	case string(old) != text:
		if err := h.move(ctx, path, path+s.Service.oldCopySuffix()); err != nil {
			return err
		}
	}
	return writeDurably(path, text)
}

func (e Export) isExportedBy(line string) bool {
	return strings.HasPrefix(line, e.Dir+" ") || strings.HasPrefix(line, e.Dir+"\t")
}

func (e Export) line() string {
	line := e.Dir
	for _, client := range e.Clients {
		line += fmt.Sprintf(" %s(%s,fsid=%s)", client, e.Options, e.FSID)
	}
	return line + "\n"
}

// linesOf returns the lines of a file, or nil if it does not exist.
func linesOf(path string) (lines []string, err error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for line := range strings.Lines(string(text)) {
		lines = append(lines, strings.TrimSuffix(line, "\n"))
	}
	return lines, err
}

// addLine appends a line unless the file has it. It starts with a newline, in case the last line lacks one.
func addLine(path, line string) error {
	lines, err := linesOf(path)
	if err != nil || slices.Contains(lines, line) {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteString("\n" + line + "\n")
	return errors.Join(err, f.Close())
}
