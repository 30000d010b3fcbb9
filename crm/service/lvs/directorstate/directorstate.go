// Package directorstate collects the status of all IPVS directors of a cluster, for crm lvs status. Each daemon queries its
// own directors' control sockets, and one daemon queries the other nodes.
//
// It only reads, and crm/service/apiserver checks access. A node or director that does not answer is reported after a timeout.
package directorstate

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"systole/agents/ipvs/control"
	"systole/crm/service/cluster"
	"systole/crm/service/rpc"
)

// The limits of one query.
const (
	processTimeout = time.Second     // for one director process
	nodeTimeout    = 2 * time.Second // for one node, whose director processes are queried concurrently
	maxProcesses   = 32              // on one node; a usual director has one
	maxAnswer      = 16 << 20        // bytes from one node: a status of 1000 servers has some 400 kB
	maxConcurrent  = 4               // queries on one node, so that many viewers cannot overload the directors
)

// QueryLocal returns the status of the directors on this node, whose control sockets are in dir.
func QueryLocal(ctx context.Context, dir string) (answer Node) {
	names := control.Resources(dir)
	found := make([]control.Status, len(names))
	errs := make([]error, len(names))
	var wait sync.WaitGroup
	for i, name := range names {
		if i >= maxProcesses {
			errs[i] = fmt.Errorf("not queried: this node has more than %d directors", maxProcesses)
			continue
		}
		wait.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, processTimeout)
			defer cancel()
			found[i], errs[i] = control.Ask(ctx, control.Socket(dir, name), control.Request{Do: control.Show})
		})
	}
	wait.Wait()
	answer.Directors = []control.Status{}
	for i, name := range names {
		if errs[i] != nil {
			answer.Silent = append(answer.Silent, SilentDirector{Resource: name, Why: errs[i].Error()})
		} else {
			answer.Directors = append(answer.Directors, found[i])
		}
	}
	return answer
}

// ServerOptions configures [NewServer].
type ServerOptions struct {
	// Node is this node's name, Dir where its directors' sockets are.
	Node, Dir string
	// Members lists the nodes of the cluster.
	Members func() []cluster.Member
	// Peers is an HTTP client whose URL host is a node name, over ProtoRPC.
	Peers *http.Client
}

// Server reports the local directors to other nodes, and collects the reports of all nodes.
type Server struct {
	o            ServerOptions
	localSlots   chan struct{} // a semaphore for queries of this node
	clusterSlots chan struct{} // a semaphore for queries of all nodes
}

// NewServer makes a Server; mount its handler.
func NewServer(o ServerOptions) *Server {
	return &Server{o: o, localSlots: make(chan struct{}, maxConcurrent), clusterSlots: make(chan struct{}, maxConcurrent)}
}

var queryRoute = rpc.Route[struct{}, Node]{Path: rpc.Prefix + "lvs/directors", Limit: maxAnswer}

// Mount adds the route that other nodes ask.
func (s *Server) Mount(mux *rpc.Mux) {
	route := queryRoute
	route.Limit = 1 << 10 // only the answer is large
	route.Mount(mux, s.queryLocal)
}

func (s *Server) queryLocal(ctx context.Context, _ struct{}) (Node, error) {
	release, err := acquire(ctx, s.localSlots)
	if err != nil {
		return Node{}, err
	}
	defer release()
	return QueryLocal(ctx, s.o.Dir), nil
}

// acquire takes a slot of a semaphore, or fails after nodeTimeout.
func acquire(ctx context.Context, slots chan struct{}) (release func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
	defer cancel()
	select {
	case slots <- struct{}{}:
		return func() { <-slots }, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("too many concurrent requests for the directors' status: %w", context.Cause(ctx))
	}
}

// Everywhere queries all nodes except witnesses at once. This node is first in the result, and the others are sorted.
func (s *Server) Everywhere(ctx context.Context) ([]Node, error) {
	release, err := acquire(ctx, s.clusterSlots)
	if err != nil {
		return nil, err
	}
	defer release()
	ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
	defer cancel()
	names := []string{s.o.Node}
	for _, m := range s.o.Members() {
		if !m.Witness && m.Name != s.o.Node {
			names = append(names, m.Name)
		}
	}
	slices.Sort(names[1:])
	var all []Node
	for _, reply := range queryRoute.Local(s.o.Node, s.queryLocal).AskAll(ctx, s.o.Peers, names, struct{}{}) {
		answer, err := reply.Answer, reply.Err
		if errors.Is(err, context.DeadlineExceeded) {
			err = fmt.Errorf("timed out after %v", nodeTimeout)
		}
		if err != nil {
			answer = Node{Error: err.Error(), Directors: []control.Status{}}
		}
		answer.Node = reply.Node
		all = append(all, answer)
	}
	return all, nil
}
