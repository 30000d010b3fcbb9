package resources

import "context"

type progressKey struct{}

// WithProgress returns a context in which [Progress] calls note, which must be safe for concurrent use.
func WithProgress(ctx context.Context, note func(sign string)) context.Context {
	return context.WithValue(ctx, progressKey{}, note)
}

// Progress tells the executor that a start has just got further, which may postpone the deadline of ctx. An agent calls it every few
// seconds for as long as that is so. The sign is a phrase for the status, such as "800 MiB read or written".
func Progress(ctx context.Context, sign string) {
	if note, ok := ctx.Value(progressKey{}).(func(string)); ok {
		note(sign)
	}
}
