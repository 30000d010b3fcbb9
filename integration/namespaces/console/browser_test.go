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
	"systole/integration/waittest"
)

// shotsEnv names a directory for screenshots.
const shotsEnv = "SYSTOLE_SHOTS"

// stepTimeout is how long a page may take to show something on a busy machine.
const stepTimeout = time.Minute

// manualsRoles are those of docs/security.md. alice is the operator, victor the viewer, and root may do everything.
const manualsRoles = `role admin write cib
role viewer read cib deny secrets
role operator read cib deny secrets write status write xpath:"//constraints" write nodeattr:standby \
	write xpath:"//meta_attributes/nvpair[@name='target-role' or @name='is-managed']"
acl_target alice operator
acl_target victor viewer
acl_target root admin
property enable-acl=true
`

// visit is a browser at the console of a running cluster. Its methods end the test if they fail.
type visit struct {
	*testing.T
	cluster *nscluster.Cluster
	page    *chromium.Page
}

// newVisit starts a cluster with the accounts of manualsRoles. booted may be nil.
func newVisit(t *testing.T, nodes int, booted func(*netlab.Node) error) visit {
	if _, err := chromium.Path(); err != nil {
		t.Skipf("needs Chromium: %v", err)
	}
	v := visit{T: t}
	dir, err := os.MkdirTemp("/tmp", "c") // the path must be short, because it has sockets
	v.must(err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	v.cluster, err = nscluster.Start(t.Context(), nscluster.Options{Dir: dir, Bin: nscluster.Bin(), Nodes: nodes, DetectWithin: calm,
		Console: true, Crowded: true, Web: nscluster.Builtin(), Booted: booted})
	if v.cluster != nil {
		t.Cleanup(v.cluster.Lab.Close)
	}
	v.must(err)
	v.must(v.cluster.Configure(t.Context(), "property stonith-enabled=false\n"+manualsRoles))
	v.sh("for name in alice victor root; do echo '" + password + "' | crm console passwd $name; done")
	v.page, err = chromium.Open(t.Context(), filepath.Join(dir, "profile"))
	v.must(err)
	t.Cleanup(v.page.Close)
	v.must(v.page.Show(chromium.View{Width: 1280, Height: 800}))
	v.must(v.page.Go(fmt.Sprintf("https://%s:%d/", v.cluster.Nodes[0].Addr, nscluster.ConsolePort)))
	v.await(`document.activeElement?.name === "name"`)
	v.eval(`window.errors = []; addEventListener("error", (e) => errors.push(e.message)); addEventListener("unhandledrejection", (e) => errors.push(String(e.reason)))`)
	return v
}

func (v visit) must(err error) {
	v.Helper()
	if err != nil {
		v.Fatal(err)
	}
}

// try runs a script on the first node.
func (v visit) try(script string) (string, error) {
	first := v.cluster.Nodes[0]
	return first.Run(v.Context(), append(nscluster.Env(nscluster.Bin(), first.Dir), "TERM=xterm"), "sh", "-ec", script)
}

func (v visit) sh(script string) string {
	v.Helper()
	out, err := v.try(script)
	v.must(err)
	return out
}

// until repeats a script until it succeeds.
func (v visit) until(script string) {
	v.Helper()
	v.must(waittest.Succeeds(stepTimeout, 300*time.Millisecond, func() error {
		_, err := v.try(script)
		return err
	}))
}

func (v visit) eval(script string) {
	v.Helper()
	v.must(v.page.Eval(script, nil))
}

func (v visit) await(condition string) {
	v.Helper()
	ctx, cancel := context.WithTimeout(v.Context(), stepTimeout)
	defer cancel()
	v.must(v.page.Await(ctx, condition))
}

// sees waits until the element that a selector finds has all of some texts.
func (v visit) sees(selector string, texts ...string) {
	v.Helper()
	for _, text := range texts {
		v.await(fmt.Sprintf(`document.querySelector(%q)?.textContent.includes(%q)`, selector, text))
	}
}

// lacks requires that an element which has loaded does not have a text.
func (v visit) lacks(selector, text string) {
	v.Helper()
	v.await(fmt.Sprintf(`((e) => e && !e.querySelector("[aria-busy]") && !e.textContent.includes(%q))(document.querySelector(%q))`, text, selector))
}

func (v visit) click(selector string) {
	v.Helper()
	v.await(fmt.Sprintf(`((e) => e && (e.click(), true))(document.querySelector(%q))`, selector))
}

// press clicks a button or a link of the dialog.
func (v visit) press(text string) {
	v.Helper()
	v.await(fmt.Sprintf(`((b) => b && (b.click(), true))([...document.querySelectorAll("#detail[open] :is(button, a)")].find((b) => b.textContent === %q))`, text))
}

// doIt confirms the open preview.
func (v visit) doIt() {
	v.Helper()
	v.press("Do it")
	v.await(`!document.querySelector("#detail[open]") || document.querySelector("#detail h2").textContent === "Done"`)
}

// offers waits until the dialog has exactly these actions.
func (v visit) offers(buttons ...string) {
	v.Helper()
	v.await(fmt.Sprintf(`[...document.querySelectorAll("#detail [data-wish]")].map((b) => b.textContent).join() === %q`, strings.Join(buttons, ",")))
}

func (v visit) goTo(page string) {
	v.Helper()
	v.eval(fmt.Sprintf(`document.querySelector("#detail").close(); location.hash = %q`, page))
	v.await(fmt.Sprintf(`document.querySelector("#view .page")?.dataset.key === %q`, page))
}

func (v visit) openResource(id string) {
	v.Helper()
	v.goTo("")
	v.click(`th [data-resource="` + id + `"]`)
}

func (v visit) openNode(name string) {
	v.Helper()
	v.goTo("")
	v.click(`thead [data-node="` + name + `"]`)
}

func (v visit) signIn(name string) {
	v.Helper()
	v.eval(`document.querySelector("#detail").close(); document.querySelector("#console").hidden || document.querySelector("#sign-out").click()`)
	v.await(`!document.querySelector("#sign-in").hidden`)
	v.eval(fmt.Sprintf(`((f) => { f.elements.name.value = %q; f.elements.password.value = %q; f.requestSubmit(); })(document.querySelector("#sign-in"))`, name, password))
	v.await(fmt.Sprintf(`document.querySelector("#who").textContent === %q && document.querySelector("#view .page")`, name))
}

func (v visit) shot(name string) {
	v.Helper()
	if dir := os.Getenv(shotsEnv); dir != "" {
		v.must(v.page.Shot(filepath.Join(dir, name+".png")))
	}
}

func (v visit) requireNoScriptErrors() {
	v.Helper()
	var all []string
	if v.must(v.page.Eval(`window.errors`, &all)); len(all) > 0 {
		v.Errorf("script errors: %q", all)
	}
}
