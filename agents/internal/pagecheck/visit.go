package pagecheck

import (
	"context"
	"fmt"
	"net/http"

	"systole/agents/internal/hangcheck"
)

// Visit requests a page, and judges it as a front page, for a caller that keeps its own history. Only that can tell whether a
// refusal is meant, so any is an error, except for a request for a password.
func (s Site) Visit(ctx context.Context, path string) (Page, error) {
	page, err := s.Get(ctx, path)
	switch {
	case err != nil:
		return page, err
	case page.Status == http.StatusTooManyRequests:
		return page, hangcheck.ErrBusy
	case page.Status >= http.StatusBadRequest && page.Status != http.StatusUnauthorized:
		return page, fmt.Errorf("HTTP status %d", page.Status)
	}
	return page, s.checkFront(page)
}
