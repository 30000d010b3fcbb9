package chaos

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"systole/integration/namespaces/nscluster"
)

// counterName is the cluster property the writer counts in.
const counterName = "chaos-counter"

// writer increases a counter in the CIB by one, again and again, through any node. It notes the highest number that was
// acknowledged. Whatever fails, the counter must never be lower than that.
type writer struct {
	c            *nscluster.Cluster
	tried        int
	acknowledged int
}

func newWriter(c *nscluster.Cluster) *writer { return &writer{c: c} }

// writeTimeout is the timeout of one write. After a timeout it is not known whether the write was made.
const writeTimeout = 5 * time.Second

func (w *writer) run(ctx context.Context) {
	for ctx.Err() == nil {
		n := w.c.Nodes[w.tried%len(w.c.Nodes)]
		w.tried++
		if n.Running() {
			one, cancel := context.WithTimeout(ctx, writeTimeout)
			_, err := w.c.Tool(one, n, "crm_attribute", "--name", counterName, "--update", strconv.Itoa(w.tried))
			cancel()
			if err == nil {
				w.acknowledged = w.tried
			}
		}
		sleep(ctx, 20*time.Millisecond)
	}
}

// verify reads the counter back from every node.
func (w *writer) verify(ctx context.Context) error {
	if w.acknowledged == 0 {
		return fmt.Errorf("none of %d writes was acknowledged, so this run has checked nothing", w.tried)
	}
	for _, n := range w.c.Nodes {
		out, err := w.c.Tool(ctx, n, "crm_attribute", "--name", counterName, "--query", "--quiet")
		if err != nil {
			return err
		}
		got, err := strconv.Atoi(strings.TrimSpace(out))
		if err != nil {
			return err
		}
		if got < w.acknowledged || got > w.tried {
			return fmt.Errorf("SAFETY: the counter reads %d on %s; %d was acknowledged, %d tried", got, n.Name, w.acknowledged, w.tried)
		}
	}
	return nil
}
