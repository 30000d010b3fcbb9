package alerts

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"systole/agents/support/nofollow"
)

func validFile(t Target) error {
	if !filepath.IsAbs(t.Recipient) {
		return fmt.Errorf("%q is not an absolute file path; use one such as /var/log/cluster-events.log", t.Recipient)
	}
	return nil
}

// appendLine delivers a "file" alert: it appends one line, and creates the file if needed. It never blocks on an unread FIFO.
func appendLine(_ context.Context, c Call) error {
	f, err := nofollow.OpenFile(c.Recipient, os.O_APPEND|os.O_CREATE|os.O_WRONLY|syscall.O_NONBLOCK, 0o640)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, "%s %s\n", c.Time.Format(time.RFC3339), c.Text())
	if closeErr := f.Close(); err == nil {
		err = closeErr
	}
	return err
}
