package ipvs

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/proc"
	"systole/agents/ipvs/control"
	"systole/agents/ipvs/director"
)

// This file restarts the director's background process after a package upgrade. It would otherwise keep running the old program.

// exitGrace is how long the old process may take to exit.
const exitGrace = 10 * time.Second

// renew restarts the process if its executable has been replaced; the kernel goes on forwarding meanwhile. It does nothing if the
// caller itself is still the old program, or if the restart would lose a weight that an operator has set.
func (i instance) renew(ctx context.Context, st control.Status) error {
	pid, alive := i.process()
	if !alive || !replaced(pid) || replaced(os.Getpid()) || overridesWeights(st) {
		return nil
	}
	if _, err := i.validate(); err != nil { // a new process could not load the configuration, so keep the old one
		return nil
	}
	h, err := proc.Open(pid)
	if err != nil {
		return nil // the next monitor revives it
	}
	defer h.Close()
	h.End(ctx, proc.Step{Signal: unix.SIGTERM, Grace: exitGrace}, proc.Step{Signal: unix.SIGKILL})
	if err := i.ensureProcess(ctx); err != nil {
		return err
	}
	i.setup.Promotable = i.setup.Promotable || st.Promotable
	_, err = i.ask(ctx, control.Request{Do: control.Configure, Setup: &i.setup})
	return err
}

// replaced reports whether the executable of a process has been deleted or replaced on disk.
func replaced(pid int) bool {
	program, _ := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid))
	return strings.HasSuffix(program, " (deleted)")
}

// overridesWeights reports whether an operator may have changed a weight, which a new process would not know.
func overridesWeights(st control.Status) bool {
	for _, v := range st.Services {
		for _, s := range v.Servers {
			if s.Drained != "" || s.State == director.StateUp && s.Weight != s.Configured {
				return true
			}
		}
	}
	return false
}
