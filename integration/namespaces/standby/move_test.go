package standby

import (
	"testing"
	"time"

	"systole/integration/namespaces/nscluster"
)

func TestMovesCheckFirst(t *testing.T) {
	p := begin(t, nscluster.Bin())
	const refused = "nothing was changed"

	p.sh("b", "mv /run/etc/nginx.conf /run/nginx.conf")
	for _, command := range []string{"resource move site b", "resource ban site", "node standby a", "node standby a reboot"} {
		p.within(time.Minute, "a", command+" --dry-run", "b is not ready to take over proxy") // a loaded host may not finish in time
	}
	p.says("a", "node standby a", refused, "b is not ready to take over proxy", "--force")
	p.sh("b", "mv /run/nginx.conf /run/etc/nginx.conf")

	p.sh("a", "cd /run/site; setsid sleep 600 >/dev/null 2>&1 &")
	p.says("b", "-w node standby a", "a would kill processes to unmount /run/site: sleep")
	p.says("b", "resource ban site", refused, "site would stop", "a is in standby")
	p.says("b", "-w node standby b", refused, "site would stop", "a is in standby")
	p.sh("b", "mountpoint /run/site")
	p.says("b", "-w node standby --all")
	p.sh("b", "! mountpoint /run/site")
}
