package store

import (
	"runtime/debug"
	"testing"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(800) // clusters in virtual time make much garbage beside a small heap
	m.Run()
}
