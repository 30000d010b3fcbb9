package resources

import "context"

// Occasion says why a resource is stopped, and so how much time the stop may spend on its clients.
type Occasion int

// The occasions.
const (
	Urgent   Occasion = iota // the node is stopping everything on its own, or the reason is unknown
	Recovery                 // the stop was ordered after a failure on this node
	Planned                  // the stop was ordered while the service works
)

type occasionKey struct{}

// WithOccasion returns the context for a stop. now returns the current occasion, and must be safe for concurrent use.
func WithOccasion(ctx context.Context, now func() Occasion) context.Context {
	return context.WithValue(ctx, occasionKey{}, now)
}

// OccasionOf returns the occasion of a stop at this moment. While it runs, a planned stop may become a
// [Recovery], and any stop [Urgent].
func OccasionOf(ctx context.Context) Occasion {
	if now, stated := ctx.Value(occasionKey{}).(func() Occasion); stated {
		return now()
	}
	return Urgent
}

type transitionKey struct{}

// WithTransition returns the context for a stop that belongs to the transition with this name.
func WithTransition(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, transitionKey{}, name)
}

// TransitionOf returns a name that is the same for all stops that were planned together. It is "" if that is unknown.
func TransitionOf(ctx context.Context) string {
	name, _ := ctx.Value(transitionKey{}).(string)
	return name
}
