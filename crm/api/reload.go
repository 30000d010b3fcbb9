package api

import (
	"context"
	"io"
	"slices"
	"time"
)

// This file lets a long command go on while a daemon is reloaded, as it is by every upgrade of the package.

const (
	reloadTimeout = 30 * time.Second
	reloadPoll    = 100 * time.Millisecond
)

type outlastsReloadsKey struct{}

// OutlastingReloads returns a context in which a client repeats a request while its daemon or the DC is briefly away.
// It is only for requests that do no harm if they arrive twice.
func OutlastingReloads(ctx context.Context) context.Context {
	return context.WithValue(ctx, outlastsReloadsKey{}, true)
}

// repeatDuringReload calls send. In a context from [OutlastingReloads], it calls it again for up to reloadTimeout, as
// long as the error could be due to a reload.
func repeatDuringReload(ctx context.Context, send func() (io.ReadCloser, error)) (io.ReadCloser, error) {
	body, err := send()
	if ctx.Value(outlastsReloadsKey{}) == nil {
		return body, err
	}
	// The time counts from the first failure, because a request may have waited for minutes before it.
	for deadline := time.Now().Add(reloadTimeout); mayBeReload(err) && time.Now().Before(deadline); {
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-time.After(reloadPoll):
			body, err = send()
		}
	}
	return body, err
}

func mayBeReload(err error) bool {
	return err != nil && slices.Contains([]int{CodeNotConnected, CodeTemporary, CodeQuorum, CodeNoDC}, ExitCode(err))
}
