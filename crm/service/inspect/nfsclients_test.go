package inspect

import (
	"fmt"
	"strings"
	"testing"
)

const clientInfo = `clientid: 0x6a1b2c3d5e6f7a8b
address: "192.0.2.50:812"
status: confirmed
name: "Linux NFSv4.2 c"
callback address: 192.0.2.99:0
`

func TestNFSClients(t *testing.T) {
	dir := t.TempDir()
	for i, address := range []string{"[2001:db8::5]:700", "192.0.2.50:812", "[::ffff:192.0.2.50]:813", "nonsense"} {
		write(t, fmt.Sprint(dir, "/", i, "/info"), strings.Replace(clientInfo, "192.0.2.50:812", address, 1))
	}
	if got := fmt.Sprint(nfsClients(dir)); got != "[192.0.2.50 2001:db8::5]" {
		t.Error(got)
	}
}

func FuzzNFSClientAddress(f *testing.F) {
	f.Add(clientInfo)
	f.Fuzz(func(t *testing.T, info string) {
		if nfsClientAddress(info).IsValid() && !strings.Contains(info, "address: ") {
			t.Errorf("%q has an address", info)
		}
	})
}
