package routinecheck

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"slices"
)

// This file reloads a server after its certificate was renewed. The usual renewal hook only reloads the distribution's unit.

// certificates are digests of the contents, by file.
type certificates map[string]string

func (s Server) certificates() certificates {
	if s.Certificates == nil {
		return nil
	}
	found := certificates{}
	for _, file := range s.Certificates() {
		if text, err := os.ReadFile(file); err == nil {
			found[file] = fmt.Sprintf("%x", sha256.Sum256(text))
		}
	}
	return found
}

// renewed returns a certificate file whose contents have changed, or "". A newly configured file is not a renewal.
func renewed(before, now certificates) string {
	for _, file := range slices.Sorted(maps.Keys(now)) {
		if before[file] != "" && before[file] != now[file] {
			return file
		}
	}
	return ""
}

// loadCertificates reloads the server once after each renewal, and warns if that fails.
func (s Server) loadCertificates(ctx context.Context, st *state) string {
	now := s.certificates()
	file := renewed(st.Certificates, now)
	if file == "" {
		st.Certificates = now
		delete(st.Verdicts, renewalCheck)
		return ""
	}
	return st.check(ctx, renewalCheck, Check{s.Files, func(ctx context.Context) error {
		if err := s.Reload(ctx); err != nil {
			return fmt.Errorf("the server has not loaded the renewed certificate %s: %w", file, err)
		}
		st.Certificates = now
		return nil
	}})
}
