package probe

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strconv"
	"strings"

	"systole/agents/support/check"
	"systole/agents/support/nofollow"
	"systole/agents/support/process"
)

// This file has the health checks that do not contact a server themselves: an external script, and a number in a file. Like all
// probes they return a single result; package runner counts the failures.

// script runs an external program. Its exit status has the same meaning as with keepalived: 0 is up, 1 is down. With
// dynamic=yes, 2 to 255 are up with the weight 0 to 253.
func (q *request) script(ctx context.Context) (success, error) {
	exit, err := process.Run(ctx, q.command())
	switch {
	case err != nil:
		return success{}, err
	case exit.Killed:
		return success{}, context.DeadlineExceeded
	case exit.Signal != 0:
		return success{}, fmt.Errorf("the script was killed by signal %d (%s)", int(exit.Signal), exit.Signal)
	}
	text := fmt.Sprintf("exit status %d", exit.Code)
	if output := exit.Text(); output != "" {
		text += ": " + clip(output[strings.LastIndexByte(output, '\n')+1:])
	}
	switch {
	case q.Regex != nil && !q.Regex.Match(exit.Stdout):
		return success{}, fmt.Errorf("the output does not match the regex option; %s", text)
	case exit.Code == 0:
		return success{text: text}, nil
	case q.Dynamic && exit.Code >= 2:
		return success{text, check.Weight{Mode: check.Absolute, Value: exit.Code - 2}}, nil
	}
	return success{}, errors.New(text)
}

func (q *request) command() process.Command {
	address, port := "", strconv.Itoa(int(q.server.Port()))
	if q.server.Addr().IsValid() {
		address = q.server.Addr().String()
	}
	args := make([]string, len(q.Args))
	for i, a := range q.Args {
		args[i] = strings.NewReplacer("{address}", address, "{port}", port).Replace(a)
	}
	return process.Command{Path: q.Path, Args: args, Env: []string{
		"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LANG=C.UTF-8",
		"CHECK_ADDRESS=" + address, "CHECK_PORT=" + port,
		"CHECK_TIMEOUT=" + strconv.FormatFloat(q.Timeout.Seconds(), 'f', -1, 64),
	}}
}

// maxNumber is how many bytes of the file are read. Every valid number is shorter.
const maxNumber = 64

// file reads a number from a file, like keepalived's track_file. A missing file counts as 0. If the file system hangs,
// file does not return; the runner allows for that.
func (q *request) file(context.Context) (success, error) {
	n, err := readNumber(q.Path)
	switch {
	case err != nil:
		return success{}, err
	case q.Weight != 0:
		return success{fmt.Sprintf("found %d in %s", n, q.Path), check.Weight{Mode: check.Relative, Value: n * q.Weight}}, nil
	case n != 0:
		return success{}, fmt.Errorf("found %d in %s; expected 0", n, q.Path)
	}
	return passed("found 0 in %s", q.Path)
}

func readNumber(path string) (int, error) {
	f, err := nofollow.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxNumber))
	if err != nil {
		return 0, err
	}
	return parseNumber(path, string(text))
}

// parseNumber parses the text of the file. An empty file counts as 0.
func parseNumber(path, text string) (int, error) {
	text = strings.TrimSpace(text)
	if text == "" {
		return 0, nil
	}
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil {
		return 0, fmt.Errorf("%q in %s is not a number", clip(text), path)
	}
	return int(n), nil
}
