package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"systole/crm/consensus/store"
	"systole/resources/executor"
)

// This file decides whether systemd should start the daemon again after an error.

// retryDelay keeps a daemon that cannot start from flooding the journal. It is shorter than the watchdog's timeout.
const retryDelay = 2 * time.Second

// unusable marks an error in the configuration or in a state file, which another start would meet again.
type unusable struct{ error }

func (u unusable) Unwrap() error { return u.error }

// transient are errors that make a file unusable for now, but may go away without a repair.
var transient = []error{
	store.ErrFull, syscall.ENOSPC, syscall.EDQUOT, syscall.EIO, syscall.ENOMEM, syscall.EMFILE, syscall.ENFILE,
}

func isTransient(err error) bool {
	return slices.ContainsFunc(transient, func(cause error) bool { return errors.Is(err, cause) })
}

// needsRepair reports whether the next start would fail in the same way.
func needsRepair(err error) bool {
	_, isUnusable := errors.AsType[unusable](err)
	_, isUnknownEntry := errors.AsType[*store.EntryError](err)
	isDamaged := errors.Is(err, store.ErrCorrupt) || errors.Is(err, store.ErrMissing)
	return (isUnusable || isUnknownEntry || isDamaged) && !isTransient(err)
}

// checkRecord returns an error if the file that lists this node's running resources is damaged. Starting with it would leave
// those resources neither monitored nor stopped.
func checkRecord(record executor.FileStore) error {
	text, err := record.Load()
	if err != nil || text == nil || json.Valid(text) {
		return err
	}
	return unusable{fmt.Errorf(`%s is damaged: reboot this machine, or delete the file, start systoled, `+
		`and run "crm resource refresh" at once`, record)}
}
