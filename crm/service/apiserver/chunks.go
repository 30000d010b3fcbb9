package apiserver

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"unicode/utf8"

	"systole/crm/api"
)

// This file encodes a CIBReply in chunks. Package json would build the whole answer in a growing buffer, and copying dozens
// of megabytes at once delays the daemon's heartbeats.

const chunkSize = 32 << 10

// encodeCIB writes the same bytes as a json.Encoder would.
func encodeCIB(to io.Writer, r api.CIBReply) error {
	const head = `{"xml":"`
	xml, w := r.XML, bufio.NewWriter(to) // w keeps the first error
	w.WriteString(head)
	for xml != "" {
		end := min(chunkSize, len(xml))
		for end < len(xml) && !utf8.RuneStart(xml[end]) {
			end++
		}
		quoted, _ := json.Marshal(xml[:end]) // texts and numbers never fail
		w.Write(quoted[1 : len(quoted)-1])
		xml = xml[end:]
	}
	r.XML = ""
	rest, _ := json.Marshal(r)
	w.Write(bytes.TrimPrefix(rest, []byte(head)))
	w.WriteByte('\n')
	return w.Flush()
}
