package resources

import "context"

type markKey struct{}

// WithMark returns a context with a unique name for an operation: its mark. The executor calls it before it calls an agent.
// agents/support/process then gives the mark to each process that the agent starts. If the daemon is killed during the
// operation, the next daemon finds these processes by their mark, and may kill them. So two operations that run at the
// same time must never have the same mark.
func WithMark(ctx context.Context, mark string) context.Context {
	return context.WithValue(ctx, markKey{}, mark)
}

// Mark returns the name from WithMark; "" if ctx does not belong to an operation.
func Mark(ctx context.Context) string {
	mark, _ := ctx.Value(markKey{}).(string)
	return mark
}
