package failover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"systole/integration/namespaces/netlab"
)

// This file measures a failover while an unrelated resource takes 20 s to start on a surviving node.

const slowResource = `<primitive id="slow" class="ocf" provider="heartbeat" type="Delay">
<instance_attributes id="slow-params"><nvpair id="slow-start" name="startdelay" value="20"/><nvpair id="slow-stop" name="stopdelay" value="0"/><nvpair id="slow-monitor" name="mondelay" value="0"/></instance_attributes>
<meta_attributes id="slow-meta"><nvpair id="slow-role" name="target-role" value="Stopped"/></meta_attributes>
<operations><op id="slow-start-op" name="start" interval="0" timeout="60s"/></operations></primitive>`

func slowRole(role string) []string {
	return []string{"crm_resource", "--resource", "slow", "--meta", "--set-parameter", "target-role", "--parameter-value", role}
}

var awaitIdle = []string{"crm_resource", "--wait"}

func (s *site) besideSlowStart(boot step) cause {
	var host *netlab.Node
	run := func(ctx context.Context, commands ...[]string) error {
		for _, argv := range commands {
			if err := s.tool(ctx, host, argv); err != nil {
				return err
			}
		}
		return nil
	}
	begin := func(ctx context.Context) error {
		owner := s.owner()
		host = s.nodes[slices.IndexFunc(s.nodes, func(n *netlab.Node) bool { return n != owner })]
		place := fmt.Sprintf(`<rsc_location id="slow-place" rsc="slow" node=%q score="INFINITY"/>`, host.Name)
		defer time.Sleep(time.Second)
		return run(ctx, []string{"cibadmin", "--create", "--scope", "resources", "--xml-text", slowResource},
			[]string{"cibadmin", "--create", "--scope", "constraints", "--xml-text", place}, awaitIdle, slowRole("Started"))
	}
	end := func(ctx context.Context, _ *netlab.Node) error {
		started := []string{"cibadmin", "--query", "--xpath", `//lrm_resource[@id='slow']/lrm_rsc_op[@rc-code='0'][@operation!='stop']`}
		err := run(ctx, awaitIdle, started)
		for tries := 0; err != nil && ctx.Err() == nil && tries < 60; tries++ { // Pacemaker's wait can end before the start does
			time.Sleep(time.Second)
			err = run(ctx, started)
		}
		if err != nil {
			return errors.Join(errors.New("the slow resource has not started; it needs the package resource-agents"), err)
		}
		return run(ctx, slowRole("Stopped"), awaitIdle, []string{"cibadmin", "--delete", "--xml-text", `<rsc_location id="slow-place"/>`},
			[]string{"cibadmin", "--delete", "--xml-text", `<primitive id="slow"/>`})
	}
	return cause{"data, beside a slow start", begin, cut, inTurn(boot, end), true}
}
