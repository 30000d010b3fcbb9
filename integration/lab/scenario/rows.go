package scenario

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"systole/integration/lab"
)

const (
	// dumpRows writes each row of the site's database as one line of rows.sql, among the machine's logs.
	dumpRows = "mariadb-dump -S /run/mysqld/site.sock --single-transaction --compact --no-create-info --skip-extended-insert --result-file=/lab/%s/rows.sql wordpress"
	// copyBinaryLogs puts the binary, relay and error logs there too.
	copyBinaryLogs = "cp /srv/mysql/*-bin.* /var/log/mysql/error.log /lab/%s/"
	// shownRows is how many differing rows an error lists.
	shownRows = 20
)

// SameRows compares the site's database on two machines. Clients may write meanwhile, so a row counts as different only
// if just one machine has it at every look until ctx ends. The error lists those rows, and the binary logs are kept.
func SameRows(ctx context.Context, a, b *lab.Node) error {
	var odd oddRows
	err := await(ctx, func(ctx context.Context) error {
		dumps := map[string]string{}
		for _, n := range []*lab.Node{a, b} {
			if _, err := n.Shell(ctx, fmt.Sprintf(dumpRows, n.Name)); err != nil {
				return err
			}
			dumps[n.Name] = n.Log("rows.sql")
		}
		odd = odd.still(unshared(dumps))
		if len(odd) > 0 {
			return errors.New("the databases differ")
		}
		return nil
	})
	if err == nil {
		return nil
	}
	if len(odd) > 0 {
		err = fmt.Errorf("SAFETY: %w", err)
	}
	return errors.Join(fmt.Errorf("%w\n%v", err, odd), keepBinaryLogs(ctx, a, b))
}

// keepBinaryLogs copies the databases' logs to those that a failed test keeps. It also works after ctx has ended.
func keepBinaryLogs(ctx context.Context, nodes ...*lab.Node) (errs error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	for _, n := range nodes {
		_, err := n.Shell(ctx, fmt.Sprintf(copyBinaryLogs, n.Name))
		errs = errors.Join(errs, err)
	}
	return errs
}

// oddRows maps each row that only one machine has to that machine. It is nil before the first look.
type oddRows map[string]string

// unshared compares the dumps of two machines.
func unshared(dumps map[string]string) oddRows {
	odd := oddRows{}
	for machine, dump := range dumps {
		for row := range strings.Lines(dump) {
			if _, shared := odd[row]; shared {
				delete(odd, row)
			} else {
				odd[row] = machine
			}
		}
	}
	return odd
}

// still returns the rows that differ now, and did so at every earlier look.
func (o oddRows) still(now oddRows) oddRows {
	if o != nil {
		maps.DeleteFunc(now, func(row, machine string) bool { return o[row] != machine })
	}
	return now
}

func (o oddRows) String() string {
	text := fmt.Sprintf("%d rows are on one machine only\n", len(o))
	for _, row := range slices.Sorted(maps.Keys(o))[:min(len(o), shownRows)] {
		text += o[row] + ": " + row
	}
	return text
}
