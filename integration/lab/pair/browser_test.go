package pair

import (
	"archive/zip"
	"bytes"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"

	"systole/integration/namespaces/console/chromium"
)

// owner uses WordPress in Chromium.
type owner struct {
	*machines
	page    *chromium.Page
	url     string
	article int // its ID
}

func (m *machines) logIn(url, password string) *owner {
	page, err := chromium.Open(m.Context(), m.TempDir())
	m.must(err)
	m.Cleanup(page.Close)
	m.must(page.Show(chromium.View{Width: 1200, Height: 800}))
	o := &owner{machines: m, page: page, url: url}
	o.visit("/wp-admin", "window.loginform")
	o.do(fmt.Sprintf("user_login.value = 'admin'; user_pass.value = %q; loginform.submit()", password))
	o.await("window.dashboard_right_now")
	o.shot("dashboard")
	return o
}

func (o *owner) do(script string) {
	o.Helper()
	o.must(o.page.Eval(script+"; undefined", nil))
}

func (o *owner) await(condition string) {
	o.Helper()
	ctx, cancel := o.Lab.Within(o.Context(), commandTime) // a farm's first pages are compiled from NFS
	defer cancel()
	if err := o.page.Await(ctx, "document.readyState == 'complete' && "+condition); err != nil {
		o.shot("failure")
		o.must(err)
	}
}

func (o *owner) visit(path, condition string) {
	o.Helper()
	o.must(o.page.Go(o.url + path))
	o.await(condition)
}

// canvas is the document with the article, which newer editors put into a frame.
const canvas = "(document.querySelector('iframe[name=editor-canvas]')?.contentDocument ?? document)"

func find(selector string) string {
	return fmt.Sprintf("(document.querySelector(%[1]q) ?? %s.querySelector(%[1]q))", selector, canvas)
}

func shows(text string) string { return fmt.Sprintf("document.body.innerText.includes(%q)", text) }

func (o *owner) click(selector string) {
	o.Helper()
	element := find(selector)
	o.await(element)
	o.do(element + ".click()")
}

func (o *owner) shot(name string) {
	if dir := os.Getenv("SYSTOLE_SHOTS"); dir != "" {
		o.must(o.page.Shot(filepath.Join(dir, o.Name()+"-"+name+".png")))
	}
}

// choose puts a file into a form. url is JavaScript for a data URL with its content.
func (o *owner) choose(selector, name, url string) {
	o.Helper()
	input := find(selector)
	o.await(input)
	o.must(o.page.Eval(fmt.Sprintf(`fetch(%s).then(r => r.blob()).then(blob => {
		const chosen = new DataTransfer(), input = %s;
		chosen.items.add(new File([blob], %q, {type: blob.type}));
		input.files = chosen.files;
		input.dispatchEvent(new Event('change', {bubbles: true}));
	})`, url, input, name), nil))
}

func (o *owner) prettyPermalinks() {
	o.visit("/wp-admin/options-permalink.php", "window.permalink_structure")
	o.click("input[name=selection][value$='/%postname%/']:not([value*=year])")
	o.click("#submit")
	o.await(shows("Permalink structure updated"))
}

// plugin counts visits in a PHP session, has a scheduled task, and closes a folder as backup plugins do.
const plugin = `<?php /* Plugin Name: Guest Book */
register_activation_hook(__FILE__, function () {
	mkdir(WP_CONTENT_DIR . '/vault');
	file_put_contents(WP_CONTENT_DIR . '/vault/.htaccess', "Require all denied\n");
	file_put_contents(WP_CONTENT_DIR . '/vault/list.txt', 'private');
});
add_action('init', fn() => wp_next_scheduled('guest_book') || wp_schedule_event(time(), 'hourly', 'guest_book'));
add_action('guest_book', fn() => file_put_contents(WP_CONTENT_DIR . '/task', PHP_SAPI));
if (isset($_GET['guest'])) {
	session_start();
	$_SESSION['visits'] = ($_SESSION['visits'] ?? 0) + 1;
	exit(GREETING . ', visit ' . $_SESSION['visits']);
}`

// greeting is the owner's own setting, which the plugin shows.
const greeting = `define("GREETING", "Welcome");`

func (o *owner) upload(kind string, files map[string]string) {
	var packed bytes.Buffer
	archive := zip.NewWriter(&packed)
	for name, text := range files {
		file, err := archive.Create("guest-book/" + name)
		o.must(err)
		fmt.Fprint(file, text)
	}
	o.must(archive.Close())
	o.visit("/wp-admin/"+kind+"-install.php?tab=upload", "true")
	o.choose("#"+kind+"zip", "guest-book.zip", "'data:application/zip;base64,"+base64.StdEncoding.EncodeToString(packed.Bytes())+"'")
	o.click("#install-" + kind + "-submit")
	o.await(shows("installed successfully"))
}

func (o *owner) installExtensions() {
	o.upload("theme", map[string]string{"style.css": "/* Theme Name: Plain Paper */", "index.php": "<?php"})
	o.upload("plugin", map[string]string{"guest-book.php": plugin})
	o.shot("plugin")
	o.click("a.button-primary[href*=activate]")
	o.await(shows("Plugin activated"))
	o.visit("/?guest", shows("Welcome, visit 1"))
}

const (
	editing = "wp.data.select('core/editor')"
	drawing = `(() => {
		const canvas = Object.assign(document.createElement('canvas'), {width: 280, height: 140}), pen = canvas.getContext('2d');
		pen.fillStyle = 'teal'; pen.fillRect(0, 0, 280, 140);
		pen.fillStyle = 'gold'; pen.arc(140, 70, 50, 0, 7); pen.fill();
		return canvas.toDataURL();
	})()`
	showsPicture = canvas + ".querySelector('.wp-block-image img[src*=uploads]')?.naturalWidth == 280"
)

func (o *owner) openEditor(path string) {
	o.visit(path, find(".editor-post-title"))
	o.do("wp.data.dispatch('core/preferences').setDefaults('core/edit-post', {welcomeGuide: false})") // a preference would be lost when they load
	o.await("!document.querySelector('.edit-post-welcome-guide')")
}

func (o *owner) addBlock(kind string) {
	o.do("wp.data.dispatch('core/block-editor').insertBlocks(wp.blocks.createBlock('core/" + kind + "'))")
}

func (o *owner) typeInto(selector, text string) {
	element := find(selector)
	o.await(element)
	o.do(element + ".focus()")
	o.must(o.page.Type(text))
}

func (o *owner) publish() {
	o.click(".editor-post-publish-button:not([aria-disabled=true])")
	o.await(editing + ".isCurrentPostPublished() && !" + editing + ".isSavingPost() && !" + editing + ".isEditedPostDirty()")
}

func (o *owner) writeArticle() {
	o.openEditor("/wp-admin/post-new.php")
	o.typeInto(".editor-post-title", "Sunrise")
	o.addBlock("paragraph")
	o.typeInto("p.is-selected", "Schöne Grüße, 世界.")
	o.addBlock("image")
	o.choose(".wp-block-image input[type=file]", "sun.png", drawing)
	o.await(showsPicture)
	o.click(".editor-post-publish-panel__toggle:not([aria-disabled=true])")
	o.publish()
	o.must(o.page.Eval(editing+".getCurrentPostId()", &o.article))
	o.shot("written")
	o.must(o.page.Go("about:blank"))
}

func (o *owner) readArticle() {
	o.must(o.page.ClearCache())
	o.visit("/sunrise/", shows("Schöne Grüße, 世界.")+" && "+showsPicture)
}

// carryOn finds everything as it was left, without logging in again, and edits the article.
func (o *owner) carryOn() {
	o.readArticle()
	o.visit("/?guest", shows("Welcome, visit 2"))
	o.visit("/wp-content/vault/list.txt", shows("Forbidden"))
	o.visit("/wp-admin/themes.php", shows("Plain Paper"))
	o.openEditor(fmt.Sprintf("/wp-admin/post.php?post=%d&action=edit", o.article))
	o.addBlock("paragraph")
	o.typeInto("p.is-selected", "Edited after the power cut.")
	o.await(editing + ".isEditedPostDirty()")
	o.publish()
	o.visit("/sunrise/", shows("Edited after the power cut.")+" && window.wpadminbar && "+showsPicture)
	o.shot("edited")
}
