package pagecheck

import (
	"context"
	"fmt"
	"net/http"

	"systole/agents/internal/hangcheck"
)

// Visit requests a page, and returns an error unless it would do as a site's front page.
//
// Every status from 400 on is an error, even 403, because only the caller's history of earlier results can show that a
// refusal is intended. There are two exceptions: 401 asks for a password, and 429 gives [hangcheck.ErrBusy].
func (s Site) Visit(ctx context.Context, path string) (Page, error) {
	page, err := s.Get(ctx, path)
	switch {
	case err != nil:
		return page, err
	case page.Status == http.StatusTooManyRequests:
		return page, hangcheck.ErrBusy
	case page.Status == http.StatusServiceUnavailable && !page.HasRetryAfter():
		return page, hangcheck.ErrOverflow
	case page.Status >= http.StatusBadRequest && page.Status != http.StatusUnauthorized:
		return page, fmt.Errorf("HTTP status %d", page.Status)
	}
	return page, s.checkFront(page)
}
