// Package model is the typed, immutable configuration of a cluster: what the
// administrator wrote, decoded once from the CIB's configuration section.
//
// Nothing here depends on the time, on node attributes or on state: attribute
// sets keep their rules, and package status evaluates them. Slices keep the
// order of the document, which decides ties in scheduling. Values are shared
// and must not be modified.
//
// It also has the two readers of the status section that packages command and status share: [ReadPresence] and [ParseFailureAttr].
package model

import (
	"systole/crm/config/cib"
)

// Kind says what a configured resource is.
type Kind uint8

// The kinds of resource. A promotable clone is a Clone.
const (
	Primitive Kind = iota
	Group
	Clone
	Bundle
)

var kindNames = [...]string{"primitive", "group", "clone", "bundle"}

// String returns the kind's tag in the CIB.
func (k Kind) String() string { return kindNames[k] }

// Config is the decoded configuration section. Attribute sets stay XML: rules, id-refs and scores in them are read with the time and
// the node ([systole/crm/config/rules.Sets]).
type Config struct {
	// Source is the <cib> element that was decoded.
	Source *cib.Element
	// Options are the crm_config property sets, still with their rules.
	Options []*cib.Element
	Nodes   []NodeConfig
	// Resources are the top-level resources in document order.
	Resources []*Resource
	// Templates are the resource templates by id.
	Templates map[string]*cib.Element
	// ResourceDefaults and OpDefaults are rsc_defaults and op_defaults.
	ResourceDefaults, OpDefaults []*cib.Element
	// Tags are the tags by id, with the ids they refer to in document order.
	Tags          map[string][]string
	Constraints   Constraints
	FencingLevels []FencingLevel
	// Problems describes the invalid elements that decoding has skipped.
	Problems []string
}

// NodeConfig is one nodes/node entry.
type NodeConfig struct {
	ID, Name    string
	Type        string // "member" (also ""), "remote", "ping"
	Attributes  []*cib.Element
	Utilization []*cib.Element
	Score       string // the deprecated score attribute, "" without one
	Source      *cib.Element
}

// Resource is one configured resource with its template already merged in.
type Resource struct {
	ID   string
	Kind Kind
	// Class, Provider and Type name the agent of a primitive.
	Class, Provider, Type string
	// Template is the id of the template merged in, "" without one.
	Template string
	// Members are a group's primitives, a clone's one resource, or a bundle's primitive, if any.
	Members []*Resource
	// Meta, Params and Utilization are the attribute sets, the template's before the resource's own.
	Meta, Params, Utilization []*cib.Element
	// Ops are the op elements, template's merged in.
	Ops    []Op
	Bundle *BundleSpec // nil unless Kind is Bundle
	// OldPromotable is true for a promotable clone that is written in the old way, as <master>.
	OldPromotable bool
	// Source is the element, with the template expanded.
	Source *cib.Element
}

// Op is one configured operation.
type Op struct {
	ID, Name string
	// Interval is the text as configured ("10s"); "" means 0.
	Interval string
	// Source is the op element, which also holds nested attribute sets.
	Source *cib.Element
}

// BundleSpec is what a bundle says about its containers.
type BundleSpec struct {
	// Engine is "docker", "podman" or "rkt".
	Engine string
	// Container is the <docker>, <podman> or <rkt> element.
	Container *cib.Element
	// Image, RunCommand, Network and Options are its attributes.
	Image, RunCommand, Network, Options string
	// Replicas, ReplicasPerHost and PromotedMax are the numbers as written, "" if absent.
	Replicas, ReplicasPerHost, PromotedMax string
	// IPRangeStart, ControlPort, HostInterface, HostNetmask and AddHost are the network's attributes.
	IPRangeStart, ControlPort, HostInterface, HostNetmask, AddHost string
	Ports                                                          []PortMapping
	Mounts                                                         []StorageMapping
}

// PortMapping is one port-mapping of a bundle.
type PortMapping struct{ ID, Port, InternalPort, Range string }

// StorageMapping is one storage-mapping of a bundle. A SourceDirRoot gives each replica a directory of its own.
type StorageMapping struct{ ID, SourceDir, SourceDirRoot, TargetDir, Options string }

// FencingLevel is one fencing-level: devices tried together at Index for the target.
type FencingLevel struct {
	ID string
	// Target is a node name, TargetPattern a regular expression, or TargetAttribute/TargetValue select nodes.
	Target, TargetPattern, TargetAttribute, TargetValue string
	Index                                               int
	Devices                                             []string
}
