package inspect

import (
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// nfsClients returns the sorted addresses of the NFS 4 clients. dir has a subdirectory for each, from Linux 5.3 on.
func nfsClients(dir string) (all []netip.Addr) {
	files, _ := filepath.Glob(dir + "/*/info")
	for _, file := range files {
		info, _ := os.ReadFile(file) // the client may have just left
		if address := nfsClientAddress(string(info)); address.IsValid() {
			all = append(all, address)
		}
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return slices.Compact(all)
}

// nfsClientAddress reads a line such as: address: "192.0.2.50:812". It returns the zero address if there is none.
func nfsClientAddress(info string) netip.Addr {
	_, rest, _ := strings.Cut("\n"+info, "\naddress: \"")
	text, _, _ := strings.Cut(rest, `"`)
	at, _ := netip.ParseAddrPort(text)
	return at.Addr().Unmap()
}
