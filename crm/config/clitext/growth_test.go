package clitext

import (
	"fmt"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestFindDoesNotAllocate: a text asks for each of its ids, so finding one among many may not cost memory.
func TestFindDoesNotAllocate(t *testing.T) {
	var text strings.Builder
	for i := range 40 {
		fmt.Fprintf(&text, "primitive r%d Dummy\n", i)
	}
	text.WriteString("group g r0 r1 r2 r3 r4\ngroup h r5 r6 r7\nclone c h\n")
	d := NewDraft(nil)
	if err := d.Load(text.String(), LoadUpdate); err != nil {
		t.Fatal(err)
	}
	for id, in := range map[string]string{"r4": "g", "r7": "h", "h": "c", "c": "", "r39": ""} {
		o, ok := d.find(id)
		if !ok || o.id() != id || in == "" != (o.in == nil) || o.in != nil && o.in.ID() != in {
			t.Errorf("find %s: %v in %v, want it in %q", id, o.id(), o.in, in)
		}
		if n := testing.AllocsPerRun(10, func() { d.find(id); d.findResource(id) }); n > 0 {
			t.Errorf("find %s makes %v things", id, n)
		}
	}
}

// shapes are configurations with n resources.
var shapes = map[string]func(n int) string{
	"singles": func(n int) string {
		return resources(n, func(int) string { return "" })
	},
	"groups of five": func(n int) string {
		return resources(n, func(i int) string {
			if i%5 < 4 {
				return ""
			}
			return fmt.Sprintf("group g%d r%d r%d r%d r%d r%d\n", i, i-4, i-3, i-2, i-1, i)
		})
	},
	"one group": func(n int) string {
		members := ""
		return resources(n, func(i int) string {
			if members += fmt.Sprintf(" r%d", i); i < n-1 {
				return ""
			}
			return "group g" + members + "\n"
		})
	},
	"clones": func(n int) string {
		return resources(n, func(i int) string { return fmt.Sprintf("clone c%d r%d\n", i, i) })
	},
	"with constraints": func(n int) string {
		return resources(n, func(i int) string {
			return fmt.Sprintf("location l%d r%d 5: n\norder o%d r0 r%d\ncolocation k%d inf: r%d r0\n", i, i, i, i, i, i)
		})
	},
}

func resources(n int, more func(i int) string) string {
	var text strings.Builder
	for i := range n {
		fmt.Fprintf(&text, "primitive r%d Dummy op monitor interval=10s\n%s", i, more(i))
	}
	return text.String()
}

// changed loads a configuration that has each resource changed.
func changed(t testing.TB, text string, mode LoadMode) {
	d := NewDraft(nil)
	if err := d.Load(text, LoadUpdate); err != nil {
		t.Fatal(err)
	}
	if err := d.Load(strings.ReplaceAll(text, "10s", "11s"), mode); err != nil {
		t.Fatal(err)
	}
	if _, err := d.Show(nil, nil, ShowOptions{DocumentOrder: true}); err != nil {
		t.Fatal(err)
	}
}

// TestMemoryGrowsWithTheText: four times the resources take four times the memory, and not 16 times.
func TestMemoryGrowsWithTheText(t *testing.T) {
	takes := func(text string) float64 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		changed(t, text, LoadUpdate)
		runtime.ReadMemStats(&after)
		return float64(after.TotalAlloc - before.TotalAlloc)
	}
	for name, shape := range shapes {
		if times := takes(shape(800)) / takes(shape(200)); times > 5 {
			t.Errorf("%s: four times the resources take %.1f times the memory", name, times)
		}
	}
}

// BenchmarkGrowth tells how many times longer ten times the resources take: 10 is linear.
func BenchmarkGrowth(b *testing.B) {
	for name, shape := range shapes {
		small, large := shape(500), shape(5000)
		took := func(text string, times int) time.Duration {
			start := processorTime(b)
			for range times {
				changed(b, text, LoadPush)
			}
			return (processorTime(b) - start) / time.Duration(times)
		}
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				b.ReportMetric(float64(took(large, 1))/float64(took(small, 10)), "times-longer")
			}
		})
	}
}

func processorTime(b *testing.B) time.Duration {
	var used syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
		b.Fatal(err)
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
