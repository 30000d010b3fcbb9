package standby

import (
	"context"
	"strings"
	"testing"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/control/fencing"
)

func TestMisreportNeedsALivingNode(t *testing.T) {
	device := fencing.Device{ID: "d"}
	name, value := device.MisreportAttribute("a")
	off := fencing.Misreport{Target: "a"}
	marked := strings.Replace(webRunsOnA, `<lrm id="1">`, `<transient_attributes id="1"><instance_attributes id="s">
		<nvpair id="m" name="`+name+`" value="`+value+`"/></instance_attributes></transient_attributes><lrm id="1">`, 1)
	for story, c := range map[string]struct {
		cib     string
		reports []error
		answers bool
		want    string
	}{
		"it runs elsewhere":      {webRunsOnA, []error{off, off}, true, "a=" + value + " b=" + value},
		"it has just died":       {webRunsOnA, []error{off, off}, false, ""},
		"it has just booted":     {webRunsOnA, []error{off, nil}, true, ""},
		"the device is right":    {marked, []error{nil}, true, "a="},
		"the device has no word": {marked, []error{context.DeadlineExceeded}, true, ""},
	} {
		doc, err := cib.ParseCIB([]byte(c.cib))
		if err != nil {
			t.Fatal(err)
		}
		var writes []string
		in := inspector{Config: Config{Node: "b", CIB: func() *cib.CIB { return doc },
			Answers: func(context.Context, string) bool { return c.answers },
			Propose: func(_ context.Context, e command.Entry) (command.Reply, error) {
				writes = append(writes, e.Attrs.Node+"="+e.Attrs.Changes[0].Value)
				return command.Reply{}, nil
			}}}
		fault := in.crossCheck(t.Context(), "a", func() (report error) {
			report, c.reports = c.reports[0], c.reports[1:]
			return report
		})
		in.recordVerdict(t.Context(), device, "a", fault)
		if got := strings.Join(writes, " "); got != c.want {
			t.Errorf("%s: wrote %q, want %q", story, got, c.want)
		}
	}
}
