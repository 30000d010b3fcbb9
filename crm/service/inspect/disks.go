package inspect

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"systole/agents/fence/sbd"
	"systole/agents/support/process"
)

// Disk is a block device: a whole disk, a partition or a logical volume.
type Disk struct {
	Path string `json:"path"` // the kernel's name, which may change with a boot
	Name string `json:"name"` // a persistent name, or else Path
	Size int64  `json:"size"` // bytes
	// Use says why the disk is not blank, such as "is in use". A disk may be written to only if Use is empty.
	Use string `json:"use"`
	// ReadsAsZeros is true if Use is empty and all samples of the disk are zeros. A disk can hold data without any signature, as
	// with plain dm-crypt. Releases up to 1.4.0 report false.
	ReadsAsZeros bool `json:"zeros,omitempty"`
}

// disks lists the block devices that have a size.
func disks(ctx context.Context, sys, dev string) (all []Disk, err error) {
	entries, err := os.ReadDir(sys)
	if errors.Is(err, fs.ErrNotExist) { // a container
		return nil, nil
	}
	stable := stableNames(dev)
	for _, e := range entries {
		text, _ := os.ReadFile(filepath.Join(sys, e.Name(), "size"))
		sectors, _ := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
		if sectors == 0 || slices.ContainsFunc(notDisks, func(prefix string) bool { return strings.HasPrefix(e.Name(), prefix) }) {
			continue
		}
		d := Disk{Path: filepath.Join(dev, e.Name()), Size: sectors * 512}
		d.Name = cmp.Or(stable[d.Path], d.Path)
		d.Use = diskUse(ctx, d.Path)
		d.ReadsAsZeros = d.Use == "" && readsAsZeros(d.Path, d.Size)
		all = append(all, d)
	}
	return all, err
}

// notDisks are prefixes of devices that keep no data, or must not be opened: opening a DRBD 9 device promotes it.
var notDisks = []string{"ram", "zram", "sr", "fd", "drbd"}

// stableNames maps each disk's kernel name to a persistent link, such as one in /dev/disk/by-id, that needs no quoting.
func stableNames(dev string) map[string]string {
	plain := regexp.MustCompile(`^[A-Za-z0-9._+/-]+$`)
	names := map[string]string{}
	for _, dir := range []string{"disk/by-partuuid", "disk/by-id", "mapper"} { // later ones win
		links, _ := filepath.Glob(filepath.Join(dev, dir, "*"))
		for _, link := range links {
			if path, err := filepath.EvalSymlinks(link); err == nil && plain.MatchString(link) {
				names[path] = link
			}
		}
	}
	return names
}

// diskUse returns [Disk.Use]. A disk that cannot be read or examined never counts as blank.
func diskUse(ctx context.Context, path string) string {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_EXCL, 0) // fails if it or one of its partitions is mounted or held by a driver
	if errors.Is(err, unix.EBUSY) {
		return "is in use"
	}
	start := make([]byte, 4096)
	if err == nil {
		_, err = f.Read(start) // blkid answers the same for a blank disk and an unreadable one
		f.Close()
	}
	if err != nil {
		return "cannot be read: " + err.Error()
	}
	if strings.HasPrefix(string(start), sbd.Signature) {
		return "has data (sbd)"
	}
	const nothingFound = 2 // blkid(8)
	exit, err := process.Run(ctx, process.Command{Path: "/sbin/blkid", Args: []string{"--probe", "--no-part-details", "--output=value", "--match-tag=TYPE", "--match-tag=PTTYPE", path}})
	found := strings.Fields(string(exit.Stdout))
	switch {
	case err != nil:
		return "cannot be examined: " + err.Error()
	case exit.Code == nothingFound:
		return ""
	case len(found) == 0:
		return "has data"
	}
	return "has data (" + strings.Join(found, ", ") + ")"
}

// extent is a range of bytes on a disk.
type extent struct{ offset, length int64 }

// samplesOf returns the parts of a disk that [readsAsZeros] reads: both ends, where formats keep their headers, and blocks at
// regular distances between them. Reading all of a large disk would take hours.
func samplesOf(size int64) []extent {
	const mebibyte, block, blocksBetween = 1 << 20, 4096, 256
	head, tail := min(size, 16*mebibyte), min(size, mebibyte)
	samples := []extent{{0, head}, {size - tail, tail}}
	distance := max(1, size/blocksBetween/mebibyte) * mebibyte // partitions and volumes begin at whole MiB
	for offset := head; offset < size-tail; offset += distance {
		samples = append(samples, extent{offset, block})
	}
	return samples
}

// readsAsZeros reports whether all samples of a disk could be read, and contain only zeros.
func readsAsZeros(path string, size int64) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	buffer := make([]byte, 64<<10)
	for _, sample := range samplesOf(size) {
		for done := int64(0); done < sample.length; done += int64(len(buffer)) {
			part := buffer[:min(int64(len(buffer)), sample.length-done)]
			if _, err := f.ReadAt(part, sample.offset+done); err != nil || bytes.Count(part, []byte{0}) != len(part) {
				return false
			}
		}
	}
	return true
}
