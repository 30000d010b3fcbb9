package datastep

import "context"

// This file has the steps that make one change to the cluster.

type (
	// SetProperty sets a cluster property.
	SetProperty struct{ Name, Value string }
	// SetAttribute sets a permanent attribute of a node.
	SetAttribute struct{ Node, Name, Value string }
	// DeleteAttribute deletes one, and waits for what then stops or moves.
	DeleteAttribute struct{ Node, Name string }
	// StartResources starts resources, and waits until they run.
	StartResources struct{ IDs []string }
	// StopResources stops resources, and waits for that.
	StopResources struct{ IDs []string }
	// DeleteResources stops resources, and then deletes them. A group comes before its members.
	DeleteResources struct{ IDs []string }
)

func (s SetProperty) Run(ctx context.Context, h Host) error {
	return h.Cluster.SetProperty(ctx, s.Name, s.Value)
}

func (s SetAttribute) Run(ctx context.Context, h Host) error {
	return h.Cluster.SetAttribute(ctx, s.Node, s.Name, s.Value)
}

func (s DeleteAttribute) Run(ctx context.Context, h Host) error {
	return h.Cluster.DeleteAttribute(ctx, s.Node, s.Name)
}

func (s StartResources) Run(ctx context.Context, h Host) error { return h.Cluster.Start(ctx, s.IDs) }

func (s StopResources) Run(ctx context.Context, h Host) error { return h.Cluster.Stop(ctx, s.IDs) }

func (d DeleteResources) Run(ctx context.Context, h Host) error {
	if err := h.Cluster.Stop(ctx, d.IDs); err != nil {
		return err
	}
	return h.Cluster.Delete(ctx, d.IDs)
}
