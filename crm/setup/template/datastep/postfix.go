package datastep

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/renameio/v2"
	"golang.org/x/sys/unix"
)

// This file makes Postfix's sendmail fail on the standby.
// It would otherwise accept mail into a queue that no server reads.

const (
	postfixQueue    = "var/spool/postfix"
	postfixSettings = "etc/postfix"
	// refusesMail is appended to the machine's own main.cf, which Postfix sees only while the service runs elsewhere.
	refusesMail = "\n# Written by crm template service: this machine's own queue is not in use.\nauthorized_submit_users =\n"
)

// updatePostfix adds [refusesMail] if both the queue and the settings are among the outdated directories.
// Otherwise it removes that text, if this service has added it.
func (s Service) updatePostfix(outdated []string) operation {
	return func(ctx context.Context, h Host) error {
		settings := h.systemPath(postfixSettings)
		mustRefuseMail := slices.Contains(outdated, settings) && slices.Contains(outdated, h.systemPath(postfixQueue))
		editRecord := s.Storage.MarkFile + ".postfix" // exists if this service, and not another, has edited main.cf
		hasEdited, err := exists(editRecord)
		if !mustRefuseMail && !hasEdited {
			return err
		}
		return s.withOwnCopy(settings, func(local ownCopy, _ context.Context, _ Host) error {
			if mustRefuseMail {
				if err := writeDurably(editRecord, ""); err != nil { // without it, the edit would never be undone
					return err
				}
				return setEnding(local.beneath, refusesMail)
			}
			if err := setEnding(local.beneath, ""); err != nil {
				return err
			}
			return os.Remove(editRecord)
		})(ctx, h)
	}
}

// setEnding removes [refusesMail] from the machine's own main.cf, if that exists, and appends ending.
func setEnding(settings beneath, ending string) error {
	file := settings.followLinks("main.cf")
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return replaceText(file, strings.ReplaceAll(string(text), refusesMail, "")+ending)
}

// replaceText gives an existing file a new text in one step, with the same owner and mode.
func replaceText(file, text string) error {
	var old unix.Stat_t
	if err := unix.Stat(file, &old); err != nil {
		return &os.PathError{Op: "stat", Path: file, Err: err}
	}
	// The directory is opened, because renameio would clean its path, and so misread a ".." after a link.
	dir, name := filepath.Split(file)
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	next, err := renameio.NewPendingFile(name, renameio.WithRoot(root), renameio.WithExistingPermissions())
	if err != nil {
		return err
	}
	defer next.Cleanup()
	_, err = next.WriteString(text)
	if err := errors.Join(err, next.Chown(int(old.Uid), int(old.Gid))); err != nil {
		return err
	}
	if err := next.CloseAtomicallyReplace(); err != nil {
		return err
	}
	return syncFileSystem(dir)
}
