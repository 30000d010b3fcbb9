package inspect

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"os"
	"regexp"
	"strconv"
	"strings"
)

// This file finds the storage that a machine has already: ext4 file systems, DRBD's minor numbers and ports, and NFS exports.

// Volume is an ext4 file system. It is read from the superblock, which also works for a disk that DRBD is using.
type Volume struct {
	ID   string `json:"id"` // its UUID, without hyphens
	Size int64  `json:"size"`
}

const superblockAt, superblockSize = 1024, 1024

func volumes(disks []string) map[string]Volume {
	all := map[string]Volume{}
	for _, disk := range disks {
		if info, err := os.Stat(disk); err != nil || info.Mode().Type() != os.ModeDevice {
			continue
		}
		f, err := os.Open(disk)
		if err != nil {
			continue
		}
		var superblock [superblockSize]byte
		_, err = f.ReadAt(superblock[:], superblockAt)
		f.Close()
		if v, isExt4 := parseSuperblock(superblock); err == nil && isExt4 {
			all[disk] = v
		}
	}
	return all
}

func parseSuperblock(superblock [superblockSize]byte) (v Volume, isExt4 bool) {
	const blocksLow, logBlockSize, magic, uuid, blocksHigh = 0x4, 0x18, 0x38, 0x68, 0x150 // offsets of the superblock's fields
	number := func(at int) int64 { return int64(binary.LittleEndian.Uint32(superblock[at:])) }
	blocks := number(blocksHigh)<<32 | number(blocksLow)
	v = Volume{ID: hex.EncodeToString(superblock[uuid : uuid+16]), Size: blocks << (10 + number(logBlockSize))}
	return v, binary.LittleEndian.Uint16(superblock[magic:]) == 0xef53
}

// Mirrors lists the device numbers and TCP ports that DRBD's configuration already uses.
type Mirrors struct {
	Minors []int `json:"minors"`
	Ports  []int `json:"ports"`
}

func mirrors(ctx context.Context) Mirrors {
	dump, _ := output(ctx, "/usr/sbin/drbdadm", "dump", "all") // it fails without DRBD, and without any resource
	return parseMirrors(dump)
}

func parseMirrors(dump string) Mirrors {
	numbers := func(pattern string) (all []int) {
		for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(dump, -1) {
			n, _ := strconv.Atoi(match[1])
			all = append(all, n)
		}
		return all
	}
	return Mirrors{Minors: numbers(`\sminor\s+(\d{1,7});`), Ports: numbers(`\saddress\s[^;]*:(\d{1,5});`)}
}

// exports are the directories that the kernel's NFS server exports.
func exports() (all []string) {
	table, _ := readSmallFile("/var/lib/nfs/etab")
	for line := range strings.Lines(table) {
		dir, _, _ := strings.Cut(line, "\t")
		all = append(all, dir)
	}
	return all
}
