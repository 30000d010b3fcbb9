// Package datasearch searches this machine's disks for data that a service would leave behind in a failover.
//
// A [Searcher] runs each search in a child process, so that the daemon never walks a file system. It changes no file
// except its own record of the findings. crm/readiness/leftbehind has the rules, and the DESIGN.md.
package datasearch

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"runtime"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/support/process"
	"systole/crm/config/cib"
	"systole/crm/readiness"
	"systole/crm/readiness/jobs"
	"systole/crm/readiness/leftbehind"
)

// ChildName is the value of SYSTOLE_CHILD with which the daemon's program must call [RunChild].
const ChildName = "data-search"

// childTimeout ends a child that hangs. A healthy one stops at its own limits much sooner.
const childTimeout = 15 * time.Second

// Service is what to search for.
type Service struct {
	Units []string `json:"units"`
	// Listed are the directories that fail over with the service.
	Listed []string `json:"listed"`
	// Except has patterns of files that may stay behind, in addition to the cluster's same-files exceptions.
	Except []string `json:"except,omitempty"`
}

// Searcher searches for the daemon of one node. It is safe for concurrent use.
type Searcher struct {
	Node string
	CIB  func() *cib.CIB
	// Dir is where it keeps its record.
	Dir string

	mu sync.Mutex // serializes changes of the record
}

// request is the JSON input of a child. Its output is a report for each service.
type request struct {
	Node     string
	Services []Service
	// Known are the findings of earlier searches. Each stays valid for as long as its file exists.
	Known leftbehind.Report
	// Peers are the names of the other machines.
	Peers               []string
	MountPoints, Except []string // the cluster's mount points, and the patterns of files that may differ
	// RootOnly limits the search to the root file system, because any other may be one that fails over.
	RootOnly bool
	// JobsOf asks for the machine's jobs, in place of the reports.
	JobsOf *jobs.Service `json:",omitempty"`
}

func (s *Searcher) newRequest() request {
	c := readiness.Read(s.CIB().Root(), time.Now())
	return request{Node: s.Node, MountPoints: c.MountPoints(), Except: c.Exceptions(), RootOnly: c.MountsElsewhere(s.Node)}
}

// Search returns a report for each service. It adds the traces (files left behind) that the peers have found on their disks.
func (s *Searcher) Search(ctx context.Context, services []Service, peers []Record) ([]leftbehind.Report, error) {
	req := s.newRequest()
	req.Services, req.Known = services, s.readRecord()
	for _, peer := range peers {
		req.Peers = append(req.Peers, peer.Names...)
		req.Known.Twins = append(req.Known.Twins, peer.Twins...)
	}
	var reports []leftbehind.Report
	if err := req.runInChild(ctx, &reports); err != nil {
		return nil, fmt.Errorf("search for data that would not move: %w", err)
	}
	for i, v := range services {
		for _, peer := range peers {
			reports[i].Traces = append(reports[i].Traces, v.leftBehind(peer.Traces, req.Except)...)
		}
	}
	return reports, nil
}

func (req request) runInChild(ctx context.Context, result any) error {
	ctx, cancel := context.WithTimeout(ctx, childTimeout)
	defer cancel()
	child := process.Child(ChildName, req)
	child.Env = append(os.Environ(), child.Env...)
	switch exit, err := process.Run(ctx, child); {
	case err != nil:
		return err
	case exit.Killed:
		return fmt.Errorf("no result within %v", childTimeout)
	case exit.Code != 0:
		return fmt.Errorf("exit status %d: %s", exit.Code, exit.Complaint())
	default:
		return json.Unmarshal(exit.Stdout, result)
	}
}

// RunChild is the main function of the child: it serves the request on standard input, and returns the exit status.
func RunChild() int {
	const niceness = 5
	runtime.LockOSThread()                               // a priority belongs to a thread
	_ = unix.Setpriority(unix.PRIO_PROCESS, 0, niceness) // the search is bounded anyway
	if err := serveRequest(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

func serveRequest(ctx context.Context) error {
	var req request
	if err := json.NewDecoder(os.Stdin).Decode(&req); err != nil {
		return err
	}
	m, err := openMachine(req)
	if err != nil {
		return err
	}
	if req.JobsOf != nil {
		found, err := m.findJobs(ctx)
		return errors.Join(err, json.NewEncoder(os.Stdout).Encode(found))
	}
	targets, err := m.targets(ctx)
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(m.search(targets))
}
