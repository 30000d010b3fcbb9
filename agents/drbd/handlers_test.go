package drbd

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"systole/agents/internal/proc"
	"systole/resources"
)

// callHandler starts a helper as the kernel would, and returns the pid of its handler, which hangs until the test ends.
func (f *fake) callHandler(resource string) (pid int) {
	helper := exec.Command(filepath.Join(f.dir, "drbdadm-84"), "fence-peer", resource)
	in, _ := helper.StdinPipe()
	out, _ := helper.StdoutPipe()
	if err := helper.Start(); err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() {
		in.Close()
		helper.Wait()
	})
	if _, err := fmt.Fscan(out, &pid); err != nil {
		f.Fatal(err)
	}
	return pid
}

func TestNoHandlerIsLeft(t *testing.T) {
	name := fmt.Sprint("test", os.Getpid())
	for action, state := range map[resources.Action]string{"stop": together, "demote": with("r0 role:Secondary", "r0 role:Primary")} {
		f := newFake(t, state)
		f.write("drbdadm-84", "#!/bin/sh\nsh -c 'echo $$; read never'\nexit 4\n")
		own := f.callHandler(name)
		other := f.callHandler(name + "-other")
		f.does(action, resources.OK, "drbd_resource="+name)
		if _, lives := proc.Find(own); lives {
			t.Errorf("the handler has outlived the %s", action)
		}
		if _, lives := proc.Find(other); !lives {
			t.Errorf("the %s has ended the handler of another resource", action)
		}
	}
}
