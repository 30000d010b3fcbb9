package fencing

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/crm/config/effective"
	"systole/resources"
)

func TestStorageDevices(t *testing.T) {
	storage := func(id, hosts string) string {
		return strings.Replace(device(id, "pcmk_host_list="+hosts), "</primitive>",
			`<meta_attributes id="`+id+`-m"><nvpair id="`+id+`-p" name="provides" value="unfencing"/></meta_attributes></primitive>`, 1)
	}
	const level = `<fencing-topology><fencing-level id="l" target="n2" index="1" devices="scsi,pdu"/></fencing-topology>`
	pdu, scsi := device("pdu", "pcmk_host_list=n2"), storage("scsi", "n1 n2")
	for _, c := range []struct {
		devices, topology, action, fails string
		want                             []string
	}{
		{pdu + scsi + storage("switch", "n2") + storage("other", "n1"), "", "on", "", []string{"scsi on at n2", "switch on at n1"}},
		{pdu + scsi, level, "on", "", []string{"scsi on at n2"}},
		{pdu + scsi, "", "on", "scsi", []string{"scsi on at n2", "scsi on at n2"}},
		{pdu + storage("other", "n1"), "", "on", "", []string{"pdu on at n1"}},
		{scsi, "", "reboot", "", []string{"scsi off at n1"}},
		{pdu + scsi, level, "reboot", "", []string{"scsi off at n1", "pdu off at n1", "pdu on at n1"}},
	} {
		var calls []string
		run := func(_ context.Context, call Call) (res resources.Result, node string) {
			switch node = call.Device.Nodes[0]; {
			case call.Action == "metadata" && call.Device.ID == "scsi":
				res.Stdout = []byte(`<resource-agent name="x"><actions><action name="on" on_target="1"/></actions></resource-agent>`)
			case call.Action == "metadata":
				res.Stdout = []byte(`<resource-agent name="x"><actions><action name="on"/></actions></resource-agent>`)
			case call.Action == "status":
				res.Code = 2
			default:
				calls = append(calls, call.Device.ID+" "+call.Action+" at "+node)
				if call.Device.ID == c.fails {
					res.Code = resources.ErrGeneric
				}
			}
			return res, node
		}
		setup := Read(effective.Read(parse(t, c.devices, c.topology).Root(), time.Now()), "n2", []string{"n1", "n2"})
		_, err := Fence(t.Context(), setup, Request{Target: "n2", Action: c.action}, run)
		if (err != nil) != (c.fails != "") || !slices.Equal(calls, c.want) {
			t.Errorf("%s by %s%s: %v, calls %q, want %q", c.action, c.devices, c.topology, err, calls, c.want)
		}
	}
}
