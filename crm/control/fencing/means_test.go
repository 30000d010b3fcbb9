package fencing

import (
	"slices"
	"strings"
	"testing"

	"systole/crm/config/effective"
	"systole/crm/control/pair"
	"systole/crm/planning/status"
	"systole/integration/scheduler/world"
)

func TestPairMeans(t *testing.T) {
	const one, two = "primitive f1 stonith:fence_x params pcmk_host_list=n1\n", "primitive f2 stonith:fence_x params pcmk_host_list=n2\n"
	const failed = "@op n1 f2 start 1 remembered\n"
	for text, want := range map[string]pair.Means{
		"":                 pair.NoDevice,
		one:                pair.NoProof,
		one + two:          pair.PowerDevices,
		one + two + failed: pair.FailedDevice,
		one + two + failed + "@op n1 f2 stop 0\n":                    pair.FailedDevice,
		one + two + failed + "@op n1 f2 stop 0\n@op n2 f2 start 0\n": pair.PowerDevices,
		one + two + "primitive spare stonith:fence_x\n" + failed:     pair.PowerDevices,
		"primitive disk stonith:fence_scsi\n":                        pair.NoProof,
	} {
		root, err := world.Parse("@node n1\n@node n2\n" + text)
		if err != nil {
			t.Fatal(err)
		}
		got, unfenceable := PairMeans(status.Unpack(root, world.Now), effective.Read(root, world.Now))
		if got != want || slices.Contains(unfenceable, "n2") != (want == pair.NoProof || want == pair.FailedDevice) || strings.HasPrefix(text, one) && slices.Contains(unfenceable, "n1") {
			t.Errorf("got %d and %v, want %d for\n%s", got, unfenceable, want, text)
		}
	}
}
