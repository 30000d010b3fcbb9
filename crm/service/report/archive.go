package report

import (
	"archive/tar"
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
	"time"
)

// Part lists the files that a report has from one node. Missing has a sentence for everything that could not be collected.
type Part struct {
	Node    string
	Files   []File
	Missing []string
}

// File is one file of a report.
type File struct {
	Name string
	Size int
}

// missingFile is the last file of a node's archive. It has the sentences of [Part.Missing], one per line.
const missingFile = "missing.txt"

type packer struct {
	out     *tar.Writer
	at      time.Time           // the modification time of all files
	hide    func(string) string // redacts secrets from error messages; may be nil
	missing strings.Builder     // the content of missingFile
	failed  error               // the first error in writing the archive; nothing is written after it
}

// add writes a file, unless it is empty. collectErr says why the data is missing or incomplete, and is recorded for missingFile.
func (p *packer) add(name string, data []byte, collectErr error) {
	if collectErr != nil {
		text := collectErr.Error()
		if p.hide != nil {
			text = p.hide(text)
		}
		fmt.Fprintf(&p.missing, "%s: %s\n", name, strings.ReplaceAll(text, "\n", "; "))
	}
	if len(data) == 0 || p.failed != nil {
		return
	}
	p.failed = p.out.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(data)), ModTime: p.at})
	if p.failed == nil {
		_, p.failed = p.out.Write(data)
	}
}

func (p *packer) close() error {
	p.add(missingFile, []byte(p.missing.String()), nil)
	return errors.Join(p.failed, p.out.Close())
}

// fileDescriptions describe the files and directories in contents.txt.
var fileDescriptions = map[string]string{
	"events.txt": "cluster events, as text", "events.json": "the same events as JSON", "systoled.log": "the daemon's log",
	"cib.xml": "configuration and status when the report was made", "changes.json": "who changed the configuration", "status.json": "the cluster status as seen by the node",
	"timing.json": "derived and measured times", "version.txt": "the program version", "inputs": "scheduler inputs; replay with crm simulate -x FILE",
}

// contents returns the list of what a report holds, and of what it lacks.
func contents(parts []Part, s Span) string {
	var b strings.Builder
	fmt.Fprintf(&b, "From %s to %s. Secret values, arguments of commands and descriptions are redacted; keys and certificates are not included.\n", s.From.UTC().Format(time.RFC3339), s.To.UTC().Format(time.RFC3339))
	for _, p := range parts {
		fmt.Fprintf(&b, "\n%s\n", p.Node)
		for _, f := range p.Files {
			kind := cmp.Or(fileDescriptions[f.Name], fileDescriptions[path.Dir(f.Name)])
			fmt.Fprintf(&b, "  %-32s %9d bytes  %s\n", f.Name, f.Size, kind)
		}
		for _, m := range p.Missing {
			fmt.Fprintf(&b, "  MISSING %s\n", m)
		}
	}
	return b.String()
}

// Write writes the report as a compressed tar archive, with all files in the directory name. ask returns one node's
// archive. The last file is the table of contents, which is also returned.
func Write(w io.Writer, name string, nodes []string, ask func(node string) (io.ReadCloser, error), s Span, now time.Time) ([]Part, error) {
	z := gzip.NewWriter(w)
	p := packer{out: tar.NewWriter(z), at: now}
	var parts []Part
	for _, node := range nodes {
		parts = append(parts, p.addNode(name+"/"+safeName(node)+"/", node, ask))
	}
	p.add(name+"/contents.txt", []byte(contents(parts, s)), nil)
	return parts, errors.Join(p.failed, p.out.Close(), z.Close())
}

// Below copies one node's archive to w, and moves all its files into the directory name.
func Below(w io.Writer, name string, packed io.ReadCloser) error {
	p := packer{out: tar.NewWriter(w), at: time.Now()}
	part := p.addNode(name+"/", name, func(string) (io.ReadCloser, error) { return packed, nil })
	p.add(name+"/"+missingFile, []byte(strings.Join(part.Missing, "\n")), nil)
	return errors.Join(p.failed, p.out.Close())
}

// addNode copies the files of a node's archive into dir, which ends with a slash. Errors are recorded in the returned Part.
func (p *packer) addNode(dir, node string, ask func(node string) (io.ReadCloser, error)) Part {
	part := Part{Node: node}
	body, err := ask(node)
	if err != nil {
		part.Missing = []string{"everything: " + err.Error()}
		return part
	}
	defer body.Close()
	for files := tar.NewReader(body); ; {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return part
		}
		var data []byte
		if err == nil {
			data, err = io.ReadAll(files)
		}
		if err != nil {
			part.Missing = append(part.Missing, "the rest: "+err.Error())
			return part
		}
		if h.Name == missingFile {
			part.Missing = strings.Split(strings.TrimSpace(string(data)), "\n")
			continue
		}
		file := path.Clean("/" + h.Name)[1:] // a name with ".." must not escape from dir
		p.add(dir+file, data, nil)
		part.Files = append(part.Files, File{file, len(data)})
	}
}

// safeName turns a node name into a single path element that cannot escape from the directory.
func safeName(name string) string {
	return strings.ReplaceAll(strings.ReplaceAll(name, "/", "_"), "..", "_")
}
