package importer

import (
	"fmt"
	"regexp"
	"strings"

	"systole/resources/plaintext"
)

// This file recognises a large file that was named by mistake, such as a log or an archive. A small one gets the usual report.

// Format is a kind of source file.
type Format struct {
	name string
	// typical is a pattern for a line that every useful file of this kind has.
	typical string
}

// These are the formats that can be imported.
var (
	Keepalived  = Format{"a keepalived.conf", `([@~$]\S+\s+)*(vrrp_|virtual_server|global_defs|static_|include\w?\s)`}
	Ldirectord  = Format{"an ldirectord.cf", `virtual6?\s*=`}
	Ipvsadm     = Format{"a table saved by ipvsadm", `(\S*ipvsadm\s+)?(-A|--add-service)`}
	Piranha     = Format{"an lvs.cf", `(virtual|failover)\s`}
	Haresources = Format{"a haresources file", `[\w.-]+\s+(\\|\d+\.\d+\.\d+\.\d+|([\w./-]+\s+)*[\w-]+::)`}
	CIB         = Format{"a CIB or a crm configuration", `.?<(\?xml|cib|configuration)|(node|primitive|property)\s`}
	HaCf        = Format{"an ha.cf", `(node|autojoin)\s`}
)

const (
	smallFileSize = 8 << 10 // a file of up to this many bytes, without comments, is never refused
	// headOfFile is how many bytes, without comments, may come before the first typical line.
	headOfFile   = 256 << 10
	maxLostLines = 100 // WrongFile always accepts this many lines that were not imported
)

// Check refuses a large file that is plainly not of this format, without the cost of importing it.
func (format Format) Check(f File) error {
	typical := regexp.MustCompile(`^(?i:` + format.typical + `)`)
	size := 0
	for line := range strings.Lines(f.Text) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "#") || strings.HasPrefix(line, "!") {
			continue
		}
		size += len(line)
		if size > headOfFile {
			break
		}
		if typical.MatchString(plaintext.Typed(line)) {
			return nil
		}
	}
	if size <= smallFileSize {
		return nil
	}
	return fmt.Errorf("%s (%d KiB) does not look like %s", f.Name, len(f.Text)>>10, format.name)
}

// WrongFile returns an error if more than maxLostLines lines, and more than nine lines in ten, could not be imported.
func (r *Report) WrongFile() error {
	statements := 0
	for _, l := range r.lines {
		if l.Outcome != Comment {
			statements++
		}
	}
	lost := r.Lost()
	if len(lost) <= maxLostLines || len(lost)*10 <= statements*9 {
		return nil
	}
	return fmt.Errorf("%d of %d lines cannot be imported; the first is %s: %s", len(lost), statements, lost[0].Place, strings.Join(lost[0].Notes, "; "))
}
