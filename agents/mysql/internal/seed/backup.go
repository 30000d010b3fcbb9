package seed

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"systole/agents/internal/retry"
	"systole/agents/mysql/internal/dbserver"
	"systole/agents/support/process"
)

// This file runs mariadb-backup on the primary, and keeps a stalled replica from blocking the primary's clients.

// sendBackup streams the output of mariadb-backup.
func (s *Seeder) sendBackup(ctx context.Context, w io.Writer) error {
	command, err := s.backupCommand(ctx)
	if err != nil {
		return err
	}
	out, in, err := os.Pipe()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var read atomic.Int64
	var sendErr error
	var helpers sync.WaitGroup
	urgent := make(chan struct{}) // closed when clients wait for the backup's lock
	hurry := sync.OnceFunc(func() { close(urgent) })
	helpers.Go(func() { cancel(s.guardClients(ctx, &read, hurry)) })
	helpers.Go(func() {
		defer out.Close()
		sendErr = forward(w, io.TeeReader(out, meter(func(n int64) { read.Add(n) })), urgent)
	})
	command.Output = in
	err = s.runTool(ctx, backupTool, command)
	in.Close()
	cancel(nil)
	helpers.Wait()
	return cmp.Or(sendErr, err)
}

// backupCommand returns the command for mariadb-backup. It skips the option files, which are for the user's own backups.
func (s *Seeder) backupCommand(ctx context.Context) (process.Command, error) {
	set, queryErr := s.runningLayout(ctx)
	foreign, err := s.foreignDirs()
	tmp, _, _ := strings.Cut(set["tmpdir"], ":")
	tmp = s.inData(tmp)
	args := []string{"--no-defaults", "--backup", "--stream=mbstream", "--user=" + dbserver.AgentUser,
		"--socket=" + s.Server.Socket, "--datadir=" + s.Server.DataDir, "--target-dir=" + tmp,
		"--open-files-limit=" + set["open-files-limit"]}
	if foreign != nil {
		args = append(args, "--databases-exclude="+strings.Join(foreign, " "))
	}
	env := []string{"MYSQL_PWD=" + s.Server.AgentAccount().Password, "TMPDIR=" + tmp}
	return process.Command{Args: args, Env: env}, cmp.Or(queryErr, err)
}

// guardClients polls for clients that wait for the backup's lock, and then calls hurry. It returns an error if they
// still wait after some seconds and read, the number of bytes that the backup has written, does not grow.
func (s *Seeder) guardClients(ctx context.Context, read *atomic.Int64, hurry func()) error {
	const blocked = "SELECT COUNT(*) FROM information_schema.processlist " +
		"WHERE state = 'Waiting for backup lock' AND time >= 1 AND user <> '" + dbserver.AgentUser + "'"
	const maxPolls = 4
	c := s.Server.Connect()
	defer c.Close()
	polls := 0
	for before := read.Load(); retry.Sleep(ctx, time.Second); before = read.Load() {
		clients, err := c.Value(ctx, blocked)
		if err != nil || clients == "0" {
			polls = 0
			continue
		}
		hurry()
		polls++
		if polls >= maxPolls && read.Load() == before {
			return errors.New("it had stalled, and was holding up the primary's clients")
		}
	}
	return nil
}

// maxReadAhead bounds the memory for a backup's last part, which the backup writes while it holds its lock.
const maxReadAhead = 64 << 20

// forward copies at the writer's pace. Once urgent is closed, it reads up to maxReadAhead ahead, so the backup can release its
// lock.
func forward(to io.Writer, from io.Reader, urgent <-chan struct{}) error {
	const piece = 64 << 10
	queue := make(chan []byte, maxReadAhead/piece)
	taken, failed := make(chan struct{}, 1), make(chan error, 1) // taken signals that the writer has begun on a piece
	go func() {
		defer close(failed)
		for data := range queue {
			select {
			case taken <- struct{}{}:
			default:
			}
			if _, err := to.Write(data); err != nil {
				failed <- err
				return
			}
		}
	}()
	feed := func() error {
		defer close(queue)
		for {
			data := make([]byte, piece)
			n, err := io.ReadFull(from, data)
			if err == io.EOF {
				return nil
			}
			if err != nil && err != io.ErrUnexpectedEOF {
				return err
			}
			select {
			case queue <- data[:n]:
			case err := <-failed:
				return err
			}
			select {
			case <-taken:
			case <-urgent:
			case err := <-failed:
				return err
			}
		}
	}
	return cmp.Or(feed(), <-failed)
}
