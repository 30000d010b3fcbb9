package mysql

import (
	"context"
	"errors"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/mysql/internal/timing"
	"systole/resources"
)

func TestPausedReplicaStaysAMember(t *testing.T) {
	longBoth(t, func(t *testing.T) {
		c, a, b := newPair(t)
		before := c.note("a").String()
		b.hang()
		committed := a.commit("CREATE DATABASE shop")
		resume := time.AfterFunc(4*time.Second, func() { b.signal(unix.SIGCONT) })
		defer resume.Stop()
		a.do(resources.ActionMonitor, resources.RunningPromoted)
		b.do(resources.ActionMonitor, resources.OK)
		if err := <-committed; err != nil || c.note("a").String() != before {
			t.Errorf("the commit returns %v, and the note %q has become %q", err, before, c.note("a"))
		}
	})
}

// faltering is a cluster that stops answering in the middle of a monitor.
type faltering struct{ Cluster }

func (faltering) Transient(context.Context, resources.Op) (map[string]map[string]string, error) {
	return nil, errors.New("there is no DC")
}

func TestReplicaDoesNotFailWithTheCluster(t *testing.T) {
	long(t)
	_, _, b := newPair(t)
	b.agent.Cluster = faltering{b.agent.Cluster}
	b.says(resources.ActionMonitor, resources.Degraded, "there is no DC")
}

func TestBusyServerHasTheMonitorsTimeout(t *testing.T) {
	long(t)
	m := newMachine(t, "a")
	m.do(resources.ActionStart, resources.OK)
	m.hang()
	resume := time.AfterFunc(timing.QueryTimeout+2*time.Second, func() { m.signal(unix.SIGCONT) })
	defer resume.Stop()
	m.do(resources.ActionMonitor, resources.OK)
}

func TestPausedPrimaryStaysPromoted(t *testing.T) {
	long(t)
	_, a, _ := newPair(t)
	a.hang()
	resume := time.AfterFunc(timing.QueryTimeout+2*time.Second, func() { a.signal(unix.SIGCONT) })
	defer resume.Stop()
	a.do(resources.ActionMonitor, resources.RunningPromoted)
}
