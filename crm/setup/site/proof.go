package site

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"systole/agents/website"
	"systole/crm/setup/template/datastep"
)

// This file proves that visitors get the site from the storage that fails over. A front page does not show that:
// the virtual host from before the cluster may still have the site's name, and serve an old copy, in which new uploads
// would be left behind. So the web server is asked for a "probe", a file with a random name that only the storage has.

// fetchTimeout bounds one request for a probe.
const fetchTimeout = 15 * time.Second

// ServedDir returns a directory on the storage that the web server publishes.
func (s Site) ServedDir() string {
	if s.OwnApp {
		return s.docroot(s.path(ownDir))
	}
	return s.path(contentDir)
}

// ProveStorage returns an error if one of the site's names is served from elsewhere. It runs on the active machine.
func (s Site) ProveStorage(ctx context.Context) error {
	if s.Fetch == nil || s.Force {
		return nil
	}
	defer datastep.RemoveProbes(s.Dir, s.ServedDir())
	probe, err := datastep.PlaceProbe(s.Dir, s.ServedDir())
	if err != nil {
		s.Notify("It was not checked that visitors get the site from " + s.Dir + ": " + err.Error() + ".")
		return nil
	}
	// A virtual host may be bound to the virtual IP. In a farm, that address leads to machines that may not be serving yet.
	address := s.Address
	if s.IsFarm {
		address = "127.0.0.1"
	}
	return s.CheckProbe(ctx, probe, address)
}

// CheckProbe requests an existing probe from the web server at an address, under each of the site's names. It tries again once,
// because the server may be reloading.
func (s Site) CheckProbe(ctx context.Context, probe, address string) error {
	path := "/" + filepath.Base(probe)
	if !s.OwnApp {
		path = "/" + contentDir + path
	}
	for i, name := range s.Names {
		if strings.HasPrefix(name, "*") { // a wildcard cannot be requested
			continue
		}
		result := s.askForProbe(ctx, name, path, address)
		isHostName := i == 0 // the others are aliases, which normally redirect to it and so have an unknown origin
		isUnexpectedlyUnknown := result.origin == unknownOrigin && isHostName
		if result.origin == elsewhere || isUnexpectedlyUnknown {
			select {
			case <-ctx.Done():
				return context.Cause(ctx)
			case <-time.After(visitRetryDelay):
				result = s.askForProbe(ctx, name, path, address)
			}
		}
		switch {
		case result.origin == elsewhere:
			return fmt.Errorf("%s is not served from %s, so its uploads would not fail over: a test file there got %s. "+
				"Probably another virtual host has that name; disable it on both machines, and run crm resource reload web", result.site, s.ServedDir(), result.answer)
		case result.origin == unknownOrigin && isHostName:
			s.Notify("It could not be checked that " + result.site + " is served from " + s.ServedDir() + ": a test file there got " + result.answer + ".")
		}
	}
	return nil
}

// origin says from where a web server takes a site's files.
type origin int

const (
	unknownOrigin origin = iota // the server has not answered, wants a password, or redirects to another name
	storage                     // the server has returned the probe
	elsewhere                   // the server has answered for this name, but lacks the probe
)

type probeResult struct {
	origin origin
	site   string // such as http://blog.example.org
	answer string // such as "status 404"
}

// askForProbe asks over HTTP, and then over HTTPS, for which an old virtual host may be the only one.
func (s Site) askForProbe(ctx context.Context, name, path, address string) probeResult {
	plain := s.askSite(ctx, "http://"+name, path, address+":80")
	if plain.origin == elsewhere {
		return plain
	}
	if secure := s.askSite(ctx, "https://"+name, path, address+":443"); secure.origin != unknownOrigin {
		return secure
	}
	return plain
}

// askSite requests each of the probe's files from one site, such as http://blog.example.org, until one is served.
func (s Site) askSite(ctx context.Context, site, path, address string) (result probeResult) {
	for _, file := range datastep.ProbeFiles {
		asking, cancel := context.WithTimeout(ctx, fetchTimeout)
		answer, err := s.Fetch(asking, site+path+"/"+file, address)
		cancel()
		if err != nil {
			return probeResult{unknownOrigin, site, "no answer"}
		}
		result = probeResult{originOf(answer), site, fmt.Sprint("status ", answer.Status)}
		if result.origin == storage {
			break
		}
		if answer.Status == http.StatusOK {
			result.answer = "another page"
		}
	}
	return result
}

func originOf(answer website.Answer) origin {
	switch {
	case bytes.Contains(answer.Body, []byte(datastep.ProbeText)):
		return storage
	case answer.ForAnotherName: // an unrelated site answers for all names on port 443, and browsers refuse it
		return unknownOrigin
	case answer.Status == http.StatusOK, answer.Status == http.StatusNotFound, answer.Status >= http.StatusInternalServerError:
		return elsewhere // an application has got the request, as it does for any file that its directory lacks
	}
	return unknownOrigin
}
