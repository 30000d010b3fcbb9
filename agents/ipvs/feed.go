package ipvs

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"

	"systole/agents/internal/retry"
	"systole/agents/ipvs/director"
	"systole/agents/ipvs/table"
)

// The delay before the feed's program is restarted doubles between these bounds.
const (
	feedMinDelay = time.Second
	feedMaxDelay = 30 * time.Second
)

// feed runs `crm lvs feed`, which prints the weight that the cluster wants for each node, for example to drain one. The
// last weights stay in effect while the program is not running.
type feed struct {
	argv, env []string
	table     func(map[string]director.Weight) // receives each complete table, by node
	state     func(string)                     // receives the connection's state, for the status
}

// run starts the program again and again until ctx is done.
func (f feed) run(ctx context.Context) {
	wait := feedMinDelay
	for {
		began := time.Now()
		err := f.once(ctx)
		if ctx.Err() != nil {
			return
		}
		if time.Since(began) > feedMaxDelay {
			wait = feedMinDelay
		}
		f.state(fmt.Sprintf("%s exited (%v); the last weights that it reported remain in effect, and the program will be restarted in %s", f.argv[0], err, wait))
		if !retry.Sleep(ctx, wait) {
			return
		}
		wait = min(2*wait, feedMaxDelay)
	}
}

// once runs the program until it exits, or prints an invalid line.
func (f feed) once(ctx context.Context) error {
	cmd := exec.CommandContext(ctx, f.argv[0], f.argv[1:]...)
	cmd.Env, cmd.Dir, cmd.WaitDelay = f.env, "/", time.Second
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	err = readFeed(out, func(t map[string]director.Weight) {
		f.state("connected")
		f.table(t)
	})
	cmd.Cancel()
	if ended := cmd.Wait(); err == nil {
		err = ended
	}
	return err
}

// readFeed reads tables: lines `NODE WEIGHT`, where WEIGHT is a number, drain
// or - for the configured one; an empty line ends a table.
func readFeed(r io.Reader, table func(map[string]director.Weight)) error {
	lines := bufio.NewScanner(r)
	next := map[string]director.Weight{}
	for lines.Scan() {
		if strings.TrimSpace(lines.Text()) == "" {
			table(next)
			next = map[string]director.Weight{}
			continue
		}
		node, w, err := parseFeed(lines.Text())
		if err != nil {
			return err
		}
		next[node] = w
	}
	return lines.Err()
}

func parseFeed(line string) (node string, w director.Weight, err error) {
	f := strings.Fields(line)
	if len(f) != 2 {
		return "", w, fmt.Errorf("invalid line %q in the weight feed; expected NODE WEIGHT", line)
	}
	switch f[1] {
	case "-":
		return f[0], w, nil
	case "drain":
		return f[0], director.Weight{Drain: true}, nil
	}
	n, err := strconv.Atoi(f[1])
	if err != nil || n < 0 || n > table.MaxWeight {
		return "", w, fmt.Errorf("invalid weight in line %q of the weight feed; expected \"drain\", \"-\" or a number from 0 to %d", line, table.MaxWeight)
	}
	return f[0], director.Weight{Set: true, N: n}, nil
}
