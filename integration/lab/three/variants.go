package three

import (
	"net/netip"
	"time"

	"systole/integration/lab/scenario"
)

// The site's address, the internal address of the storage, and the address of the pictures in the variant in which
// the database has the second one.
var (
	address         = netip.MustParseAddr("10.77.0.100")
	storeAddress    = netip.MustParseAddr("10.77.0.101")
	picturesAddress = netip.MustParseAddr("10.77.0.102")
)

// variant is one way to set up the site.
type variant struct {
	name, title string
	config      string   // the file of the example
	further     []string // headings of the README with more steps, for all machines
	making      []string // headings of the README with the last steps, for one machine
	detect      time.Duration
	quirks      string // a shell script that runs first, for what only the lab's machines need
	limits      string // crm text for what only the lab's cluster needs
	inner       []netip.Addr
	services    []scenario.Service
	// single are the resources that run on only one machine. Writes go to the machine with the first one.
	single []string
}

// The nodes start programs slowly, and agents that are scripts start many. So these variants need a longer detect-within.
const (
	detectWithin        = 1500 * time.Millisecond
	detectAmongPrograms = 3 * time.Second
)

// The longest outages that are expected for each kind of fault, with the default of detect-within.
var (
	byCheck    = scenario.Targets{Reads: time.Second, Writes: 3 * time.Second} // found by the director's check
	newStorage = scenario.Targets{Reads: time.Second, Writes: 15 * time.Second}
)

var variants = []variant{sharedDisk(), resourceAgents(), replication()}

func sharedDisk() variant {
	return variant{
		name: "native", title: "shared disk, native agents", config: "site.crm", detect: detectWithin,
		making: []string{"4. The database, once, on the same machine"}, inner: []netip.Addr{storeAddress},
		services: []scenario.Service{scenario.Mounted("/srv/site"), scenario.Process("mariadbd"), scenario.NFSServer(), scenario.Address(storeAddress)},
		single:   []string{"store-ip", "vip"},
	}
}

func resourceAgents() variant {
	v := sharedDisk()
	v.name, v.title, v.config = "resource-agents", "shared disk, unmodified agents of resource-agents", "resource-agents.crm"
	v.detect = detectAmongPrograms
	v.further = []string{"With the agents of resource-agents (all three, before step 5)"}
	v.quirks, v.limits = nfsService, "property batch-limit=4\n"
	return v
}

// nfsService replaces nfs-server.service on machines without systemd. Debian's own init script cannot stop the NFS
// server of a kernel as new as this one.
const nfsService = `cat > /etc/init.d/nfs-kernel-server <<'END'
#!/bin/sh
case $1 in
start)
	mountpoint -q /proc/fs/nfsd || mount -t nfsd nfsd /proc/fs/nfsd
	exportfs -r
	rpc.mountd && rpc.nfsd ;;
stop)
	rpc.nfsd 0
	pkill -x rpc.mountd
	exportfs -au
	exportfs -f ;;
status)
	grep -q '^[1-9]' /proc/fs/nfsd/threads || exit 3 ;;
esac
END
`

func replication() variant {
	return variant{
		name: "replication", title: "databases replicated by GTID", config: "replication.crm", detect: detectWithin,
		further:  []string{"With replicated databases (all three, in place of step 4)"},
		making:   []string{"With replicated databases (one machine, afterwards)"},
		inner:    []netip.Addr{storeAddress, picturesAddress},
		services: []scenario.Service{scenario.Mounted("/srv/site"), scenario.NFSServer(), scenario.Address(storeAddress), scenario.Address(picturesAddress)},
		single:   []string{"db-ip", "store-ip", "vip"},
	}
}
