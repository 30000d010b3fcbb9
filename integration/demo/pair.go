package main

import (
	"context"
	"fmt"
	"os"

	"systole/crm/control/pair"
	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

// This file has the scenes with two machines.

func (s *story) pairActs(ctx context.Context) error {
	s.comment = s.pairStatus
	if err := s.serve(ctx, nscluster.TakeAddresses); err != nil {
		return err
	}
	if err := s.c.AwaitOnline(ctx); err != nil {
		return err
	}
	for _, act := range []func(context.Context) error{s.rebootIdle, s.rebootActive, s.powerCut, s.bootAgain} {
		if err := act(ctx); err != nil {
			return err
		}
	}
	if s.picture == "" {
		return nil
	}
	return os.WriteFile(s.picture, []byte(s.cut.draw(s.c.Client.Answers())), 0o644)
}

func (s *story) rebootIdle(ctx context.Context) error {
	idle := nscluster.Other(s.c.Nodes, s.c.Owner())
	s.act("Orderly reboot of %s, which is idle.", idle.Name)
	return s.reboot(ctx, "reboot of the idle one", idle)
}

func (s *story) rebootActive(ctx context.Context) error {
	active := s.c.Owner()
	s.act("Orderly reboot of %s, which is serving.", active.Name)
	return s.reboot(ctx, "reboot of the active one", active)
}

// reboot is one event from the shutdown of a machine until it is back. The other machine must serve the page then.
func (s *story) reboot(ctx context.Context, what string, n *netlab.Node) error {
	other := nscluster.Other(s.c.Nodes, n)
	return s.event(ctx, what, func() error {
		if err := s.c.ShutDown(ctx, n); err != nil {
			return err
		}
		if err := s.c.AwaitPair(ctx, other, pair.ShownAlone); err != nil {
			return err
		}
		status, err := s.pairStatus(ctx, other)
		if err != nil {
			return err
		}
		s.say("%s\n   %s boots.", indent(status), n.Name)
		return s.boot(ctx, n)
	}, func(body string) bool { return body == other.Name })
}

// pairStatus returns the line about the pair that "crm cluster status" shows on a machine.
func (s *story) pairStatus(ctx context.Context, n *netlab.Node) (string, error) {
	p, err := s.c.Pair(ctx, n)
	return fmt.Sprint("Pair: ", p), err
}
