package script

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/agents/internal/ocferr"
	"systole/resources"
)

// This file is the agent ocf:systole:notify, which runs programs at state changes. Its operations never wait for them.

// NotifyMetadata describes the agent.
var NotifyMetadata = resources.Metadata{
	Name: "notify", Version: "1.0", API: "1.1",
	Short: "Runs programs when this node becomes MASTER, BACKUP or FAULT",
	Long: "Runs a program whenever the state of a node changes, like keepalived's notify scripts. Configure it as a promotable clone with notify=true, and colocate the promoted instance with the virtual IPs. " +
		"A promoted instance is in the MASTER state. An unpromoted instance is in the BACKUP or FAULT state, depending on the \"unpromoted\" parameter. A stopping instance is in the STOP state. A node always becomes BACKUP before it becomes MASTER. " +
		"The cluster does not wait for the programs and never kills them. Failures are logged, and output is discarded. If programs from the previous state change are still running, the agent waits up to 3 seconds for them before it runs the next ones. " +
		"Each command must start with the absolute path of a program. Commands are not run by a shell: arguments are separated by spaces, and can be quoted. No program runs on a node that loses power.",
	Parameters: []resources.Parameter{
		{Name: "master", Type: resources.ParamString, Reloadable: true, Short: "Command to run when the node enters the MASTER state", Long: "Runs when the instance is promoted. After a network split, the remaining master runs it again, followed by the \"any\" command."},
		{Name: "backup", Type: resources.ParamString, Reloadable: true, Short: "Command to run when the node enters the BACKUP state", Long: "The command runs when the node changes from MASTER or FAULT to BACKUP, and when BACKUP is the node's first state after a boot."},
		{Name: "fault", Type: resources.ParamString, Reloadable: true, Short: "Command to run when the node enters the FAULT state", Long: "The command runs when the node changes to FAULT, and when FAULT is the node's first state after a boot."},
		{Name: "stop", Type: resources.ParamString, Reloadable: true, Short: "Command to run when the instance stops", Long: "Runs when the node shuts down, goes into standby, or loses contact with the cluster."},
		{Name: "any", Type: resources.ParamString, Reloadable: true, Short: "Command to run at every state change", Long: "This command is started after the master, backup, fault or stop command, and receives two extra arguments: the new state and the value of the priority parameter."},
		{Name: "priority", Type: resources.ParamInteger, Default: "0", Reloadable: true, Short: "Last argument for the \"any\" command", Long: "The value is passed as the last argument to the command in the \"any\" parameter, and has no other effect."},
		{Name: "unpromoted", Type: resources.ParamSelect, Values: []string{string(backup), string(fault), string(unknown)}, Default: string(backup), Reloadable: true, Short: "State of the node while it is not MASTER",
			Long: "To report FAULT, use a rule to set this parameter on both the demote operation and the unpromoted role's monitor operation. For example, \"op_params 1: rule uplink eq 0 unpromoted=FAULT\" reports FAULT while the node attribute uplink is 0. With unpromoted=unknown, the node keeps its last state, except that a demoted MASTER becomes BACKUP."},
	},
	Actions: []resources.ActionSpec{
		{Name: "start", Timeout: "20s"},
		{Name: "stop", Timeout: "20s"},
		{Name: "promote", Timeout: "20s"},
		{Name: "demote", Timeout: "20s"},
		{Name: "notify", Timeout: "20s"},
		{Name: "monitor", Timeout: "20s", Interval: "60s", Depth: "0", Role: "Promoted"},
		{Name: "monitor", Timeout: "20s", Interval: "61s", Depth: "0", Role: "Unpromoted"},
		{Name: "reload-agent", Timeout: "20s"},
		{Name: "validate-all", Timeout: "5s"},
		{Name: "meta-data", Timeout: "5s"},
	},
}

// state is the VRRP state that is passed to the programs. In lower case, it names the parameter with its command.
type state string

const (
	unknown state = "unknown" // never passed to a program
	master  state = "MASTER"
	backup  state = "BACKUP"
	fault   state = "FAULT"
	stopped state = "STOP"
)

type notifyRecord struct {
	Promoted  bool  `json:"promoted"`
	Announced state `json:"told"` // the last state whose programs were started
}

// after returns the record after an action, and the states to announce, in order. leaving means that a stop will follow.
func (s notifyRecord) after(action resources.Action, unpromoted state, leaving bool) (notifyRecord, []state) {
	s.Promoted = action == resources.ActionPromote || s.Promoted && action != resources.ActionDemote
	var announce []state
	switch {
	case action == resources.ActionStop:
		announce = []state{stopped}
	case s.Promoted && s.Announced == master, leaving: // nothing has changed, or the coming stop announces STOP
	case s.Promoted:
		announce = []state{backup, master}
	case unpromoted != unknown:
		announce = []state{unpromoted}
	case s.Announced == master:
		announce = []state{backup}
	}
	if len(announce) > 0 && announce[0] == s.Announced {
		announce = announce[1:]
	}
	if len(announce) > 0 {
		s.Announced = announce[len(announce)-1]
	}
	return s, announce
}

// Notifier is the agent ocf:systole:notify. It is safe for concurrent use.
type Notifier struct {
	cfg Config

	mu    sync.Mutex                 // guards turns
	turns map[string]<-chan struct{} // by instance: closed when its next programs may begin
	begun sync.WaitGroup             // counts the state changes whose programs have not been started yet
}

// NewNotifier returns the agent.
func NewNotifier(cfg Config) *Notifier {
	return &Notifier{cfg: cfg, turns: map[string]<-chan struct{}{}}
}

// Close waits until all programs that are due have begun.
func (n *Notifier) Close() { n.begun.Wait() }

// MetaData returns the agent's OCF metadata in XML.
func (n *Notifier) MetaData(context.Context) ([]byte, error) { return NotifyMetadata.XML(), nil }

// Execute runs one operation.
func (n *Notifier) Execute(ctx context.Context, op resources.Op) resources.Result {
	v, err := NotifyMetadata.Resolve(op.Params)
	if err == nil {
		err = commands(&NotifyMetadata, v, "master", "backup", "fault", "stop", "any")
	}
	if err != nil {
		return ocferr.InvalidParameters(err)
	}
	var s notifyRecord
	file := n.cfg.state("notify", op)
	runs, err := file.read(&s)
	switch action := op.Action; {
	case err != nil:
		return ocferr.Result(ctx, err)
	case action == resources.ActionValidateAll, action == resources.ActionNotify, action == resources.ActionStop && !runs:
		return resources.Result{}
	case action == resources.ActionRemind: // after a network split, the remaining master announces itself again
		if s.Promoted {
			n.announce(ctx, op, v, master)
		}
		return resources.Result{}
	case !slices.ContainsFunc(NotifyMetadata.Actions, func(a resources.ActionSpec) bool { return a.Name == string(action) }):
		return resources.Result{Code: resources.ErrUnimplemented, Reason: ocferr.Unsupported("notify", action).Error()}
	case action != resources.ActionStart && !runs:
		return resources.Result{Code: resources.NotRunning}
	case action == resources.ActionMonitor && s.Promoted:
		return resources.Result{Code: resources.RunningPromoted}
	case op.IsProbe():
		return resources.Result{}
	}
	leaving := op.Action == resources.ActionDemote && slices.Contains(strings.Fields(op.Meta["notify_stop_uname"]), op.Node)
	was := s
	s, announce := s.after(op.Action, state(v.String("unpromoted")), leaving)
	if op.Action == resources.ActionStop {
		err = file.remove()
	} else if s != was || !runs {
		err = file.write(s)
	}
	if err != nil {
		return ocferr.Result(ctx, err)
	}
	for _, now := range announce {
		n.announce(ctx, op, v, now)
	}
	return resources.Result{}
}

// headStart is how long the programs of one state change may delay those of the next. Scripts written for VRRP expect about
// this much time between BACKUP and MASTER, because a VRRP backup waits for three missed advertisements.
const headStart = 3 * time.Second

// announce starts the programs of a state in the background, once those of the previous state have ended or had their
// headStart.
func (n *Notifier) announce(ctx context.Context, op resources.Op, v resources.Values, now state) {
	var programs [][]string
	if words, _ := command(v.String(strings.ToLower(string(now)))); len(words) > 0 {
		programs = append(programs, words)
	}
	if words, _ := command(v.String("any")); len(words) > 0 {
		programs = append(programs, append(words, string(now), v.String("priority")))
	}
	if n.cfg.Log != nil {
		n.cfg.Log.Info("notifying programs of a state change", "rsc", instance(op), "state", now)
	}
	ctx, next := context.WithoutCancel(ctx), make(chan struct{})
	n.mu.Lock()
	turn := n.turns[instance(op)]
	n.turns[instance(op)] = next
	n.mu.Unlock()
	n.begun.Add(1)
	go func() {
		defer close(next)
		if turn != nil {
			<-turn
		}
		var running []<-chan error
		for _, words := range programs {
			running = append(running, n.cfg.launch(ctx, op, words))
		}
		n.begun.Done()
		over := time.After(headStart)
		for _, ended := range running {
			select {
			case <-ended:
			case <-over:
				return
			}
		}
	}()
}
