package leaseholder

import (
	"sync"
	"time"
)

// Alarm is a one-shot timer, used for lease renewals and for the end of the lease. The daemon (cmd/systoled) uses a
// timer of the kernel, which needs less CPU time than one of the Go runtime.
type Alarm interface {
	// Set makes it ring after d. An earlier setting is dropped.
	Set(d time.Duration)
	// Run calls ring each time it rings, and returns after Close.
	Run(ring func())
	Close() error
}

// timerAlarm is an Alarm that uses package time, for tests in virtual time.
type timerAlarm struct {
	*time.Timer
	once   sync.Once
	closed chan struct{}
}

// NewTimerAlarm returns an Alarm that is not set.
func NewTimerAlarm() Alarm {
	a := &timerAlarm{Timer: time.NewTimer(time.Hour), closed: make(chan struct{})}
	a.Stop()
	return a
}

func (a *timerAlarm) Set(d time.Duration) { a.Reset(d) }

func (a *timerAlarm) Run(ring func()) {
	for {
		select {
		case <-a.C:
			ring()
		case <-a.closed:
			return
		}
	}
}

func (a *timerAlarm) Close() error {
	a.once.Do(func() { a.Stop(); close(a.closed) })
	return nil
}
