package oncall

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"systole/integration/namespaces/console/chromium"
	"systole/integration/namespaces/nscluster"
)

// This file keeps the console open in a browser during an incident, as somebody on duty would.

const password = "four wild horses sing"

var (
	desktop = chromium.View{Width: 1280, Height: 800}
	phone   = chromium.View{Width: 390, Height: 844, Phone: true}
)

func (s *site) openBrowser() {
	_, err := s.Nodes[0].Run(s.ctx, nscluster.Env(nscluster.Bin(), s.Nodes[0].Dir), "sh", "-c", "echo '"+password+"' | crm console passwd admin")
	s.must(err)
	s.must(s.Configure(s.ctx, "role everything write cib\nacl_target admin everything\nproperty enable-acl=true"))
	s.page, err = chromium.Open(s.Context(), filepath.Join(s.dir, "profile"))
	s.must(err)
	s.Cleanup(s.page.Close)
	s.must(s.page.Show(desktop))
}

// watch signs in to the console of a node.
func (s *site) watch(node string) {
	s.watched = node
	s.eventually("the accounts", func() string { return s.crm(node, "console", "accounts") }, "admin") // a node that has just joined fetches them later
	s.must(s.page.Go(fmt.Sprintf("https://%s:%d/", s.Node(node).Addr, nscluster.ConsolePort)))
	s.must(s.page.Await(s.ctx, `document.activeElement?.name === "name"`))
	s.must(s.page.Type("admin"))
	s.must(s.page.Press("Tab"))
	s.must(s.page.Type(password))
	s.must(s.page.Press("Enter"))
	s.must(s.page.Await(s.ctx, `document.querySelector(".board")`))
}

// console returns the problems on the first page, which is not loaded again.
func (s *site) console(node string) (text string) {
	if node != s.watched {
		s.watch(node)
	}
	if err := s.page.Eval(`[...document.querySelectorAll(".worst, .problem")].map((x) => x.textContent).join("\n")`, &text); err != nil {
		return err.Error()
	}
	return text
}

// shoot saves the page as a desktop and a phone show it, if SYSTOLE_SHOTS names a directory. The manual's pictures are made so.
func (s *site) shoot(name string) {
	dir := os.Getenv("SYSTOLE_SHOTS")
	if dir == "" {
		return
	}
	path := filepath.Join(dir, s.Name()+"-"+strings.ReplaceAll(name, " ", "-"))
	for _, view := range []chromium.View{phone, desktop} {
		s.must(s.page.Show(view))
		time.Sleep(500 * time.Millisecond) // for the latest events
		s.must(s.page.Shot(fmt.Sprintf("%s-%d.png", path, view.Width)))
	}
}
