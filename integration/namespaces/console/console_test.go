package console

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"systole/integration/namespaces/console/chromium"
	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

func TestMain(m *testing.M) { nscluster.Main(m) }

const (
	// waitTimeout is how long to wait for something on a busy machine.
	waitTimeout = 4 * time.Minute
	// calm is a long detect-within, so that healthy nodes do not count as lost on a busy machine.
	calm = 3 * time.Second

	resources = 100
	password  = "four wild horses sing"
)

// roles has the role of an operator, who may move resources, and that of all others.
const roles = `role operator read cib write xpath:"//constraints"
acl_target alice operator
property enable-acl=true
`

func TestConsole(t *testing.T) {
	if _, err := chromium.Path(); err != nil {
		t.Skipf("needs Chromium: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	dir, err := os.MkdirTemp("/tmp", "c") // the path must be short, because it has sockets
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	c, err := nscluster.Start(ctx, nscluster.Options{Dir: dir, Bin: nscluster.Bin(), DetectWithin: calm, Console: true, Crowded: true})
	if c != nil {
		t.Cleanup(c.Lab.Close)
	}
	if err != nil {
		t.Fatal(err)
	}
	var site strings.Builder
	for i := range resources {
		fmt.Fprintf(&site, "primitive r%d ocf:pacemaker:Dummy meta is-managed=%t\n", i, i == 1)
	}
	site.WriteString("location first r1 10: a\n")
	if _, err := c.Crm(ctx, c.Nodes[0], "-F", "configure", "property", "stonith-enabled=false"); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "site.crm")
	if err := os.WriteFile(file, []byte(site.String()+"group last r98 r99\n"+roles), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Crm(ctx, c.Nodes[0], "-F", "configure", "load", "update", file); err != nil {
		t.Fatal(err)
	}
	first := c.Nodes[0]
	if out, err := first.Run(ctx, nscluster.Env(nscluster.Bin(), first.Dir), "sh", "-c", "echo '"+password+"' | crm console passwd alice"); err != nil {
		t.Fatal(err, out)
	}

	profile := filepath.Join(dir, "profile")
	p, err := chromium.Open(t.Context(), profile) // it outlives ctx, so that a failure can show the page
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	do := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	do(p.Show(chromium.View{Width: 1280, Height: 800}))
	do(p.Go(fmt.Sprintf("https://%s:%d/", c.Nodes[1].Addr, nscluster.ConsolePort))) // any node has the console
	do(p.Await(ctx, `document.activeElement?.name === "name"`))
	do(p.Type("alice"))
	do(p.Press("Tab"))
	do(p.Type("a wrong password"))
	do(p.Press("Enter"))
	do(p.Await(ctx, `document.querySelector("#sign-in-error").textContent.includes("incorrect name or password")`))
	do(p.Type(password)) // this replaces the selected text
	do(p.Press("Enter"))
	do(p.Await(ctx, fmt.Sprintf(`document.querySelectorAll(".board tbody tr").length === %d`, resources-1))) // the group is folded
	do(p.Eval(`document.querySelector("[data-fold=last]").click()`, nil))
	do(p.Await(ctx, `document.querySelector("[data-resource=r99]")`))

	// This measures how long it takes to open the page again.
	do(p.Eval(`window.old = true; location.reload()`, nil))
	do(p.Await(ctx, `!window.old && document.querySelector(".board tbody tr") && performance.getEntriesByName("first-contentful-paint").length`))
	var paint, board float64
	do(p.Eval(`performance.getEntriesByName("first-contentful-paint")[0]?.startTime ?? 0`, &paint))
	do(p.Eval(`performance.getEntriesByName("board")[0]?.startTime ?? 0`, &board))
	t.Logf("first paint after %.0f ms, the board of %d resources after %.0f ms", paint, resources, board)

	// The keyboard alone must be enough to find out why a resource does not run on a node.
	do(p.Eval(`document.querySelector(".board tbody .cell").focus()`, nil))
	do(p.Press("ArrowDown"))
	do(p.Press("ArrowRight"))
	do(p.Press("Enter"))
	do(p.Await(ctx, `document.querySelector("#detail[open] .reasons")?.textContent.includes("r1")`))

	// The role allows changes of constraints. So a move is offered and works, and a stop is not offered.
	press := func(text string) {
		t.Helper()
		do(p.Await(ctx, fmt.Sprintf(`((b) => b && (b.click(), true))([...document.querySelectorAll("#detail button")].find((b) => b.textContent === %q))`, text)))
	}
	do(p.Press("Escape"))
	do(p.Eval(`document.querySelector("thead [data-node=c]").click()`, nil))
	do(p.Await(ctx, `document.querySelector("#detail").textContent.includes("If this node is lost") && !document.querySelector("#detail [aria-busy]")`))
	var shown string
	do(p.Eval(`document.querySelector("#detail").textContent`, &shown))
	if strings.Contains(shown, "[object") || !strings.Contains(shown, "Nothing stops.") || !strings.Contains(shown, c.Nodes[2].Addr.String()) {
		t.Errorf("the loss of c: %s", shown)
	}
	do(p.Press("Escape"))
	do(p.Eval(`document.querySelector("[data-resource=r1]").click()`, nil))
	do(p.Await(ctx, `performance.getEntriesByName(location.origin + "/permitted").length >= 6`)) // two of the node, four of the resource
	do(p.Await(ctx, `[...document.querySelectorAll("#detail [data-wish]")].map((b) => b.textContent).join() === "Move to b,Move to c"`))
	press("Move to b")
	do(p.Await(ctx, `document.querySelector("#detail [data-act]")`))
	press("Do it")
	do(p.Await(ctx, `!document.querySelector("#detail[open]") || document.querySelector("#detail h2").textContent === "Done"`))
	if out, err := c.Crm(ctx, first, "history"); err != nil || !strings.Contains(strings.SplitN(out, "\n", 2)[0], "alice") {
		t.Errorf("the history does not begin with alice: %v\n%.300s", err, out)
	}

	do(p.Press("Escape"))
	do(p.Await(ctx, `document.querySelector(".state").textContent.includes("move of r1")`))

	// The names of the nodes stay in sight, and the filters leave what they should.
	do(p.Eval(`scrollTo(0, 2000)`, nil))
	do(p.Await(ctx, `scrollY === 2000 && document.querySelector(".board thead th").getBoundingClientRect().top === 0`))
	const rows = `[...document.querySelectorAll(".board .name")].map((x) => x.textContent).join()`
	do(p.Eval(`document.querySelector("#view").focus()`, nil))
	do(p.Press("/"))
	do(p.Type("R42"))
	do(p.Await(ctx, rows+` === "r42"`))
	do(p.Eval(`location.hash = "?problems=1"`, nil))
	do(p.Await(ctx, rows+` === "r1"`))

	for page, want := range map[string]string{
		"events?resource=r1": "r1", "history": "moved r1 to b", "configuration?q=r42": "primitive r42", "failures": "c is lost",
	} {
		do(p.Eval(fmt.Sprintf(`location.hash = %q`, page), nil))
		do(p.Await(ctx, fmt.Sprintf(`document.querySelector("#view .sheet").textContent.includes(%q)`, want)))
	}
	loadPage(ctx, t, c, p)
	do(p.Eval(`location.hash = ""`, nil))

	// The watched node goes silent: no connection is closed. The page turns grey and offers the others, and it recovers by itself.
	do(c.Nodes[1].Cut(netlab.Both))
	soon, stop := context.WithTimeout(ctx, 10*time.Second)
	defer stop()
	do(p.Await(soon, `document.title.includes("No contact with b since") && getComputedStyle(document.querySelector("main")).filter.includes("grayscale")`))
	do(p.Await(ctx, fmt.Sprintf(`document.querySelector("#contact a").href.startsWith("https://%s:%d/")`, first.Addr, nscluster.ConsolePort)))
	do(c.Nodes[1].Reconnect())
	do(p.Await(ctx, `document.querySelector("#contact").hidden && document.querySelectorAll(".board thead .is-fine").length === 3`))

	// A power cut is seen without a click. There is no fence device, so somebody who may fence confirms it, after typing the name.
	for _, args := range [][]string{{"property", "stonith-enabled=true"}, {"role", "admin", "write", "cib"}, {"delete", "alice"}, {"acl_target", "alice", "admin"}} {
		if out, err := c.Crm(ctx, first, append([]string{"-F", "configure"}, args...)...); err != nil {
			t.Fatal(err, out)
		}
	}
	c.Nodes[2].PowerCut()
	do(p.Await(ctx, `document.title.includes("Node c cannot be fenced") && document.querySelector(".worst [data-wish]")`))
	do(p.Eval(`document.querySelector(".worst [data-wish]").click(); document.querySelector("#detail input").focus()`, nil))
	do(p.Await(ctx, `document.querySelector("#detail [data-act]").disabled`))
	do(p.Type("c"))
	do(p.Press("Tab"))
	do(p.Press("Enter"))
	do(p.Await(ctx, `document.querySelector(".state").textContent.includes("Node c is offline")`))
	do(p.Eval(`location.hash = "load"`, nil))
	do(p.Await(ctx, `document.querySelector("#view").textContent.includes("The status of the directors on c is unknown")`))

	// Without quorum the columns of the other nodes are old.
	do(p.Eval(`location.hash = ""`, nil))
	first.PowerCut()
	do(p.Await(ctx, `document.querySelector("#view h1").textContent.includes("no quorum") && document.querySelectorAll(".board thead .is-old").length === 2`))
}
