package footprint

import (
	"net"
	"net/netip"
	"os"
	"os/exec"
	"testing"

	"systole/resources"
)

// A worker that is exiting has no environment any more. It must not make its server's port look like that of another program.
func TestWorkerBelongsToItsServer(t *testing.T) {
	listener, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	address := netip.MustParseAddrPort(listener.Addr().String())
	socket, err := listener.File()
	if err != nil {
		t.Fatal(err)
	}
	for _, environment := range [][]string{{}, {"SYSTOLE_OPERATION=1:0:a/web"}, {}} {
		holder := exec.CommandContext(t.Context(), "sleep", "60")
		holder.Env, holder.ExtraFiles = environment, []*os.File{socket}
		if err := holder.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = holder.Wait() }) // the context has killed it
	}
	listener.Close()
	socket.Close()

	var ours, unknown int
	for _, l := range Listeners() {
		switch {
		case l.Addr != address:
		case l.Of("web", resources.AgentID{Class: resources.ClassOCF}):
			ours++
		case l.origin == Origin{}:
			unknown++
		}
	}
	if ours != 1 || unknown != 0 {
		t.Errorf("%v is listed %d times for its resource, and %d times without an origin", address, ours, unknown)
	}
}
