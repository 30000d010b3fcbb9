package datastep

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
)

// This file makes Postfix's sendmail fail on the standby. It would otherwise accept mail into a queue that no server reads.

const (
	postfixQueue    = "var/spool/postfix"
	postfixSettings = "etc/postfix"
	// refusesMail is appended to the machine's own main.cf, which Postfix sees only while the service runs elsewhere.
	refusesMail = "\n# Written by crm template service: this machine's own queue is not in use.\nauthorized_submit_users =\n"
)

// updatePostfix adds [refusesMail] if both the queue and the settings are among the outdated directories. Otherwise it removes it.
func (s Service) updatePostfix(outdated []string) operation {
	return func(ctx context.Context, h Host) error {
		settings := h.systemPath(postfixSettings)
		wanted := slices.Contains(outdated, settings) && slices.Contains(outdated, h.systemPath(postfixQueue))
		note := s.Storage.MarkFile + ".postfix" // tells this service's change from that of another
		changed, err := exists(note)
		if !wanted && !changed {
			return err
		}
		return s.withOwnCopy(settings, func(local ownCopy, _ context.Context, _ Host) error {
			if wanted {
				return errors.Join(writeDurably(note, ""), setEnding(local.self()+"main.cf", refusesMail))
			}
			if err := setEnding(local.self()+"main.cf", ""); err != nil {
				return err
			}
			return os.Remove(note)
		})(ctx, h)
	}
}

// setEnding removes [refusesMail] from a main.cf, if that exists, and appends ending.
func setEnding(file, ending string) error {
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return os.WriteFile(file, []byte(strings.ReplaceAll(string(text), refusesMail, "")+ending), 0)
}
