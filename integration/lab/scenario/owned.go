package scenario

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"

	"systole/integration/lab"
	"systole/integration/lab/editor"
)

// Owned is a site with several web servers, which its owner customises before the faults. The zero value does nothing.
type Owned struct {
	Webs     []*lab.Node
	Settings string // the owner's PHP file, on shared storage
}

// Customise makes the owner's changes through one web server, and verifies them on all. The editor must be logged in.
func (o Owned) Customise(ctx context.Context, e *editor.Editor) error {
	if len(o.Webs) == 0 {
		return nil
	}
	if _, err := o.Webs[0].Shell(ctx, "cat > "+o.Settings+" <<'END'\n"+editor.Settings+"END\n"); err != nil {
		return err
	}
	if err := e.At(webServer(o.Webs[0])).Customise(ctx); err != nil {
		return err
	}
	return o.Verify(ctx, e)
}

// Verify asks each web server for the owner's changes.
func (o Owned) Verify(ctx context.Context, e *editor.Editor) error {
	errs := make([]error, len(o.Webs))
	var all sync.WaitGroup
	for i, n := range o.Webs {
		all.Go(func() {
			if err := e.At(webServer(n)).VerifyCustomised(ctx); err != nil {
				errs[i] = fmt.Errorf("%s: %w", n.Name, err)
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

func webServer(n *lab.Node) netip.AddrPort { return netip.AddrPortFrom(n.Addr, 80) }
