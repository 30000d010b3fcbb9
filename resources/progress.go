package resources

import "context"

type progressKey struct{}

// WithProgress returns a context in which [Progress] calls note, which must be safe for concurrent use.
func WithProgress(ctx context.Context, note func(sign string)) context.Context {
	return context.WithValue(ctx, progressKey{}, note)
}

// Progress reports to the executor that a start has advanced, which may extend the deadline of ctx. An agent calls it
// every few seconds while that is so. sign is a phrase for the status, such as "800 MiB read or written".
func Progress(ctx context.Context, sign string) {
	if note, ok := ctx.Value(progressKey{}).(func(string)); ok {
		note(sign)
	}
}
