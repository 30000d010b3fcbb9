package samefiles

import (
	"fmt"
	"slices"
	"testing"
)

func (s site) differingDocuments() (paths []string) {
	s.Helper()
	var listings []Listing
	for _, node := range []string{"a", "b"} {
		found, err := s.nodes[node].scan(s.Context(), Scope{DocumentRoots: []string{"/www"}})
		if err != nil {
			s.Fatal(err)
		}
		listings = append(listings, found)
	}
	for _, d := range differences(listings[0], listings[1]) {
		paths = append(paths, d.Path)
	}
	return paths
}

func TestDocumentRoots(t *testing.T) {
	s := newSite(t)
	s.sh("a", "mkdir -p www/.well-known; echo shop >www/index.html; echo proof >www/.well-known/token")
	s.sh("b", "mkdir www; echo shop >www/index.html")
	if got := s.differingDocuments(); got != nil {
		t.Errorf("equal sites differ in %q", got)
	}
	s.sh("b", "sleep 0.02; cp -p www/index.html old; echo SHOP >www/index.html; touch -r old www/index.html")
	if got := s.differingDocuments(); !slices.Equal(got, []string{"/www/index.html"}) {
		t.Errorf("after an edit that keeps size and time, they differ in %q", got)
	}
}

func TestDocumentsBeyondTheLimit(t *testing.T) {
	s := newSite(t)
	s.sh("a", fmt.Sprintf("mkdir -p www/uploads; echo shop >www/index.html; cd www/uploads; seq %d | xargs touch", maxDocuments+1))
	s.sh("b", "mkdir -p www/uploads; touch www/uploads/1")
	if got := s.differingDocuments(); !slices.Equal(got, []string{"/www/index.html"}) {
		t.Errorf("they differ in %q", got)
	}
}
