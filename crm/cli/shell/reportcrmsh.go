package shell

import (
	"bytes"
	"context"
	"strconv"
	"strings"
	"time"

	"systole/crm/api/exit"
	"systole/crm/service/report"
)

// crmshMark begins the output line that crmsh's report command parses. The rest of the line is a Python bytes literal
// of a tar archive, which holds one directory named after the node.
const crmshMark = "COMPRESS HB_REPORT DATA:::"

// reportForCrmsh implements "crm report __slave NAME=VALUE…", which crmsh runs over ssh to collect a node's diagnostic data.
func reportForCrmsh(ctx context.Context, c *Call) error {
	span := report.Span{To: c.Now()}
	for _, a := range c.Args { // the other settings concern Pacemaker's logs and files, and are ignored
		name, value, _ := strings.Cut(a, "=")
		if name != "FROM_TIME" && name != "TO_TIME" {
			continue
		}
		seconds, err := strconv.ParseFloat(value, 64)
		if err != nil {
			return exit.Errorf(exit.Usage, "%s: expected seconds since 1970", a)
		}
		switch at := time.Unix(int64(seconds), 0); {
		case name == "FROM_TIME":
			span.From = at
		case seconds > 0: // TO_TIME=0 means until now
			span.To = at
		}
	}
	client, err := c.Source.Client()
	if err != nil {
		return err
	}
	st, err := client.Status(ctx)
	if err != nil {
		return err
	}
	part, err := report.Ask(ctx, client, report.Question{Span: span})
	if err != nil {
		return err
	}
	defer part.Close()
	var archive bytes.Buffer
	if err := report.Below(&archive, st.Node, part); err != nil {
		return err
	}
	c.IO.Printf("%s%s\n", crmshMark, pythonBytes(archive.Bytes()))
	return nil
}

func pythonBytes(data []byte) string {
	const hex = "0123456789abcdef"
	var b strings.Builder
	b.Grow(2 * len(data))
	b.WriteString("b'")
	for _, c := range data {
		if c < ' ' || c > '~' || c == '\'' || c == '\\' {
			b.WriteString(`\x`)
			b.WriteByte(hex[c>>4])
			b.WriteByte(hex[c&15])
		} else {
			b.WriteByte(c)
		}
	}
	b.WriteByte('\'')
	return b.String()
}
