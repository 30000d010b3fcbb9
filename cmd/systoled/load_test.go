package main

import (
	"testing"

	"systole/crm/control/controller"
)

func TestLoad(t *testing.T) {
	var p cpuSampler
	p.read([]byte("cpu  100 50 100 700 50 0 0 0 0 0\ncpu0 1\ncpu1 1\nintr 5\n"))
	// 60 busy, 20 at a low priority, 20 idle since.
	p.read([]byte("cpu  130 70 120 710 60 5 5 0 0 0\ncpu0 1\ncpu1 1\nintr 5\n"))
	if want := (controller.Load{Busy: 60, Processors: 2}); p.last != want {
		t.Errorf("load %+v, want %+v", p.last, want)
	}
	if l := new(cpuSampler).load(); l.Processors < 1 || l.Busy < 0 || l.Busy > 100 {
		t.Errorf("load of this machine: %+v", l)
	}
}

func FuzzTimes(f *testing.F) {
	f.Add([]byte("cpu  100 50 100 700 50 0 0 0 0 0\ncpu0 1\n"))
	f.Add([]byte("cpu\ncpu 1 x -3 18446744073709551615\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		new(cpuSampler).read(text)
	})
}
