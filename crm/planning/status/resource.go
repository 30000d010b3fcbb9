package status

import (
	"cmp"
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
)

// ResID numbers the resources (collectives, members and instances) of one Status; NoRes is none.
type ResID int32

// NoRes is the absence of a resource.
const NoRes ResID = -1

// Resource is one resource as the scheduler sees it: a primitive, a group, a clone, a clone's instance, a bundle or one
// of the resources a bundle implies.
type Resource struct {
	Index ResID
	// ID is the instance's name ("web:0"); BaseID what the CIB calls it ("web"); HistoryID the name
	// operations are recorded under where that differs from ID, else "".
	ID, BaseID, HistoryID string
	Kind                  model.Kind
	Parent                ResID
	Children              []ResID
	Config                *model.Resource
	// Instance is the instance number as text ("0"), "" for what is no clone instance.
	Instance string

	// These fields come from the configuration, mostly from the effective meta attributes.
	Meta               map[string]string
	Priority           int32
	Stickiness         int32
	MigrationThreshold int32 // Infinity: failures never move it
	FailureTimeout     time.Duration
	FailureRetry       time.Duration // 0: never
	ReconnectInterval  time.Duration
	MultipleActive     MultipleActive
	Managed            bool
	Maintenance        bool
	Critical           bool
	AllowMigrate       bool
	Notify             bool
	Unique             bool // not an instance of an anonymous clone (globally-unique=false)
	Promotable         bool
	NeedsQuorum        bool
	NeedsFencing       bool
	NeedsUnfencing     bool
	FenceDevice        bool
	RemoteConnection   bool
	ReplicaContainer   bool
	Internal           bool // made by a bundle or a guest, not configured
	Utilization        map[string]int
	ExternalIP         string // of a bundle's member
	NodesThen          int    // the number of nodes when the resource was created; by default it may use only those
	// Clone is set for clones, Bundle for bundles.
	Clone  *CloneOptions
	Bundle *BundleState

	// These fields come from the operation history.
	Role           Role
	NextRole       Role // the role limit set by target-role or a failure; RoleUnknown if there is none
	NextRoleReason string
	Active         []NodeID // where it is active, in the order found
	Known          NodeSet  // where its state is known
	Orphan         bool     // in the history, not in the configuration
	Failed         bool
	StopIfFailed   bool // recovery of the failure needs a stop
	FailureIgnored bool
	Blocked        bool // must be left alone because of a failure
	StartPending   bool
	Locked         NodeID // the node for which a shutdown lock reserves it, or NoNode
	// PendingTask is the operation in progress ("start"), PendingNode where; "" if none.
	PendingTask string
	PendingNode NodeID
	// Progress says why that operation has been given more time; "" if it has not.
	Progress string
	// PartialSource and PartialTarget are the ends of a live migration that did not finish.
	PartialSource, PartialTarget NodeID
	// Dangling are the sources of migrations whose stop is still missing, latest first.
	Dangling []NodeID
	// Container is the resource inside which this one runs, such as a VM. Fillers are the resources that run inside this one.
	Container ResID
	Fillers   []ResID
}

// HistoryName returns the name operations are recorded under.
func (r *Resource) HistoryName() string { return cmp.Or(r.HistoryID, r.ID) }

// IsActive reports whether the resource is active anywhere.
func (r *Resource) IsActive() bool { return len(r.Active) > 0 }

// ActiveOn reports whether the resource is active on the node.
func (r *Resource) ActiveOn(n NodeID) bool { return slices.Contains(r.Active, n) }

// CloneOptions holds the settings of a clone, such as clone-max.
type CloneOptions struct {
	effective.Clone
	// Member is the configured resource that is cloned.
	Member *model.Resource
}

// BundleState says what a bundle expands to.
type BundleState struct {
	PerHost, PromotedMax int
	Image                string
	// Member is the implied clone of the bundled primitive, NoRes without one.
	Member   ResID
	Replicas []Replica
}

// Replica is one replica of a bundle: the resources that make it; NoRes for an absent one.
type Replica struct {
	Offset                        int
	Container, IP, Remote, Member ResID
	IPAddr                        string
	// Node is the guest node, NoNode without one.
	Node NodeID
}

// MultipleActive is what to do with a resource found active on several nodes.
type MultipleActive uint8

// The policies of meta attribute multiple-active.
const (
	StopStart MultipleActive = iota
	StopOnly
	BlockMultiple
	StopUnexpected
)

var multipleActive = map[string]MultipleActive{"stop_only": StopOnly, "block": BlockMultiple, "stop_unexpected": StopUnexpected}

// Role is the role of a resource instance.
type Role = effective.Role

// The roles.
const (
	RoleUnknown    = effective.RoleUnknown
	RoleStopped    = effective.RoleStopped
	RoleStarted    = effective.RoleStarted
	RoleUnpromoted = effective.RoleUnpromoted
	RolePromoted   = effective.RolePromoted
)

// Supplements reports whether a resource has supplementary=true: it only adds capacity, and clients are served without it.
func (r *Resource) Supplements() bool { return cib.True(r.Meta["supplementary"]) }
