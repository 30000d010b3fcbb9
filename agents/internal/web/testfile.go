package web

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"systole/agents/internal/ocferr"
	"systole/agents/support/process"
	"systole/resources"
)

// TestFile is a file of page tests for a deep monitor, as in Apache's parameter testconffile. It is read only when a
// test runs, so a mistake in it can fail a monitor, but never a stop.
type TestFile struct {
	Path, Name string   // without a name, the first test
	Base, Port string   // of the server, for a path in place of a URL
	Client     string   // the default client program
	Env        []string // the client's environment
	// Agent, PathParam and NameParam are for messages.
	Agent, PathParam, NameParam string
}

type pageTest struct {
	page   string
	match  *regexp.Regexp
	client []string // the program and its options; empty for the built-in client
}

func (f TestFile) Validate() error {
	_, err := f.read()
	return err
}

func (f TestFile) Ask(ctx context.Context) error {
	t, err := f.read()
	if err != nil {
		return err
	}
	if len(t.client) == 0 {
		return Get(ctx, t.page, t.match)
	}
	exit, err := process.Run(ctx, process.Command{Path: t.client[0], Args: append(slices.Clone(t.client[1:]), t.page), Env: f.Env})
	switch {
	case err != nil:
		return err
	case exit.Code != 0:
		return fmt.Errorf("cannot fetch %s: %s exited with status %d: %s", t.page, t.client[0], exit.Code, exit.Complaint())
	case !t.match.Match(exit.Stdout):
		return fmt.Errorf("fetched %s with %s, but the response does not match %q", t.page, t.client[0], t.match)
	}
	return nil
}

func (f TestFile) read() (pageTest, error) {
	text, err := os.ReadFile(f.Path)
	if err != nil {
		return pageTest{}, ocferr.Errorf(resources.ErrInstalled, "parameter %q of %s: %w; the file must be present on every node", f.PathParam, f.Agent, err)
	}
	tests, err := parseTests(string(text))
	if err != nil {
		return pageTest{}, ocferr.Errorf(resources.ErrConfigured, "%s: %w", f.Path, err)
	}
	i := slices.IndexFunc(tests, func(t keywords) bool { return f.Name == "" || t["test"] == f.Name })
	if i < 0 {
		return pageTest{}, ocferr.Errorf(resources.ErrConfigured, "%s has no test %q: correct the parameter %s, or add the test to that file", f.Path, f.Name, f.NameParam)
	}
	t, err := f.prepare(tests[i])
	if err != nil && !ocferr.Is(err, resources.ErrInstalled) {
		err = ocferr.Errorf(resources.ErrConfigured, "%s: test %q: %w", f.Path, tests[i]["test"], err)
	}
	return t, err
}

// prepare builds a test from its keywords. The built-in client replaces curl and wget, unless the test has options.
func (f TestFile) prepare(k keywords) (t pageTest, err error) {
	if k["url"] == "" {
		return t, errors.New("the test has no url line")
	}
	if t.match, err = regexp.Compile("(?i)" + k["match"]); err != nil {
		return t, fmt.Errorf("match: %w", err)
	}
	page, err := ResolvePage(k["url"], f.Base, f.Port)
	if err != nil {
		return t, errors.New("the test's url line is not a valid URL or path")
	}
	u, err := url.Parse(page)
	if err != nil {
		return t, errors.New("the test's url line is not a valid URL or path")
	}
	if k["user"] != "" {
		u.User = url.UserPassword(k["user"], k["password"])
	}
	t.page = u.String()
	client := cmp.Or(k["client"], f.Client, "curl")
	toStdout, known := stdoutOptions[filepath.Base(client)]
	if known && k["client_opts"] == "" {
		return t, nil
	}
	if u.User != nil { // everybody sees the arguments of a process
		return t, errors.New("a user name and password cannot be passed to a client program, because anyone logged in to the node could read them in the program's arguments; remove \"client\" and \"client_opts\" from the test, or have the client program read the credentials from a file")
	}
	opts, err := process.Words(k["client_opts"])
	if err != nil {
		return t, fmt.Errorf("client_opts: %w", err)
	}
	if client, err = exec.LookPath(client); err != nil {
		return t, ocferr.Errorf(resources.ErrInstalled, "cannot use the client program for test %q in %s: %w", k["test"], f.Agent, err)
	}
	t.client = slices.Concat([]string{client}, toStdout, opts)
	return t, nil
}

// stdoutOptions make a client write the page to its standard output, and fail on an HTTP error.
var stdoutOptions = map[string][]string{
	"curl": {"--silent", "--show-error", "--fail"},
	"wget": {"--quiet", "--output-document=-"},
}

// keywords are a test as written: "test" is its name.
type keywords map[string]string

var allKeywords = []string{"test", "url", "match", "user", "password", "client", "client_opts"}

// parseTests reads a file of tests, as described in README.webapps of the
// resource-agents: a keyword and its value on each line, from "test NAME" to
// "end". No error shows a value: it may be a password.
func parseTests(text string) (tests []keywords, err error) {
	var current keywords
	number := 0
	for line := range strings.Lines(text) {
		number++
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		word := strings.Fields(line)[0]
		_, duplicate := current[word]
		switch {
		case word == "test" && current == nil:
			current = keywords{}
		case current == nil:
			return nil, fmt.Errorf("line %d: a test must begin with \"test NAME\"", number)
		case word == "end":
			tests, current = append(tests, current), nil
			continue
		case duplicate:
			return nil, fmt.Errorf("line %d: %q appears twice in one test; check whether an \"end\" line is missing above", number, word)
		case !slices.Contains(allKeywords, word):
			return nil, fmt.Errorf("line %d: expected \"end\" or one of %q", number, allKeywords)
		}
		current[word] = strings.TrimSpace(line[len(word):])
	}
	switch {
	case current != nil:
		return nil, fmt.Errorf("test %q has no \"end\"", current["test"])
	case tests == nil:
		return nil, errors.New("no tests are defined")
	}
	return tests, nil
}
