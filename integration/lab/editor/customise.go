package editor

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"strings"
)

// This file does in the dashboard what the owner of a new site does, and checks that a web server shows the result.

// Settings must be in the owner's settings file before [Editor.Customise]. They also keep the dashboard from looking for updates.
const Settings = `<?php
define('WP_HTTP_BLOCK_EXTERNAL', true);
define('SHOP_MOTTO', 'always open');
`

// shopPlugin closes a folder and keeps a cart in a PHP session. It sends no header against caching.
const shopPlugin = `<?php
/* Plugin Name: Shop */
register_activation_hook(__FILE__, function () {
	$folder = WP_CONTENT_DIR . '/uploads/invoices';
	wp_mkdir_p("$folder/2020");
	file_put_contents("$folder/.htaccess", "deny from all\n");
	file_put_contents("$folder/2020/1.txt", 'private');
});
if (isset($_GET['cart'])) {
	if ($_GET['cart'] || isset($_COOKIE[session_name()])) {
		session_start(['cache_limiter' => '']);
		$_SESSION['cart'] ??= $_GET['cart'];
	}
	exit(SHOP_MOTTO . ', cart: ' . ($_SESSION['cart'] ?? 'empty'));
}
`

// overDefaultLimit is more than PHP accepts in an upload by default.
const overDefaultLimit = 2<<20 + 1

// At returns the same person with the same cookies, whose requests all reach one web server.
func (e *Editor) At(server netip.AddrPort) *Editor {
	client := *e.http
	client.Transport = &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, server.String())
	}}
	e.mu.Lock()
	defer e.mu.Unlock()
	return &Editor{base: e.base, who: e.who, http: &client, timeout: installing * e.timeout, nonce: e.nonce}
}

// Customise installs a plugin and a theme from zip files, chooses pretty permalinks, begins a PHP session and opens the block editor.
func (e *Editor) Customise(ctx context.Context) error {
	plugin := map[string]string{"shop/shop.php": shopPlugin, "shop/pay.php": "<?php echo 6 * 7;", "shop/catalogue.txt": strings.Repeat("x", overDefaultLimit)}
	if err := e.installZip(ctx, "plugin", plugin); err != nil {
		return fmt.Errorf("install a plugin: %w", err)
	}
	if _, err := e.rest(ctx, http.MethodPost, "plugins/shop/shop&status=active", nil, nil, new(any), http.StatusOK); err != nil {
		return fmt.Errorf("activate the plugin: %w", err)
	}
	if err := e.installZip(ctx, "theme", map[string]string{"plain/style.css": "/* Theme Name: Plain */", "plain/index.php": "<?php"}); err != nil {
		return fmt.Errorf("install a theme: %w", err)
	}
	if err := e.choosePermalinks(ctx); err != nil {
		return fmt.Errorf("choose pretty permalinks: %w", err)
	}
	return errors.Join(
		e.expect(ctx, "/?cart=tea", http.StatusOK, "cart: tea"),
		e.expect(ctx, "/wp-admin/post-new.php", http.StatusOK, "block-editor__container"))
}

// VerifyCustomised checks all that Customise has done. The owner and a visitor ask for one page in turn, which a cache must not mix up.
func (e *Editor) VerifyCustomised(ctx context.Context) error {
	visitor := &Editor{base: e.base, timeout: e.timeout, http: &http.Client{Transport: e.http.Transport}}
	return errors.Join(
		e.expect(ctx, "/wp-admin", http.StatusOK, `id="dashboard-widgets"`),
		e.expect(ctx, "/?cart", http.StatusOK, "always open, cart: tea"),
		visitor.expect(ctx, "/?cart", http.StatusOK, "always open, cart: empty"),
		e.expect(ctx, "/?cart", http.StatusOK, "always open, cart: tea"),
		visitor.expect(ctx, "/articles/hello-world/", http.StatusOK, "postid-1 "),
		visitor.expect(ctx, "/wp-json/wp/v2/posts/1", http.StatusOK, `articles\/hello-world`),
		visitor.expect(ctx, "/wp-content/plugins/shop/pay.php", http.StatusOK, "42"),
		visitor.expect(ctx, "/wp-content/themes/plain/style.css", http.StatusOK, "Plain"),
		visitor.expect(ctx, "/wp-content/uploads/invoices/2020/1.txt", http.StatusForbidden, ""))
}

// expect fetches a page, which must have a status and contain a text.
func (e *Editor) expect(ctx context.Context, path string, status int, text string) error {
	page, _, err := e.do(ctx, http.MethodGet, path, nil, nil, status)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if !bytes.Contains(page, []byte(text)) {
		return fmt.Errorf("%s: no %q in %.200q", path, text, page)
	}
	return nil
}

var nonceField = regexp.MustCompile(`name="_wpnonce" value="(\w+)"`)

// formNonce returns the token of the first form on a page of the dashboard.
func (e *Editor) formNonce(ctx context.Context, path string) (string, error) {
	page, _, err := e.do(ctx, http.MethodGet, path, nil, nil, http.StatusOK)
	if err != nil {
		return "", err
	}
	field := nonceField.FindSubmatch(page)
	if field == nil {
		return "", fmt.Errorf("%s has no form", path)
	}
	return string(field[1]), nil
}

func (e *Editor) choosePermalinks(ctx context.Context) error {
	const path = "/wp-admin/options-permalink.php"
	nonce, err := e.formNonce(ctx, path)
	if err != nil {
		return err
	}
	fields := url.Values{"_wpnonce": {nonce}, "selection": {"custom"}, "permalink_structure": {"/articles/%postname%/"}}
	if _, _, err := e.form(ctx, path, fields, http.StatusFound, http.StatusOK); err != nil {
		return err
	}
	return e.expect(ctx, path, http.StatusOK, "/articles/%postname%/") // this request writes the rules
}

// installZip uploads a "plugin" or a "theme".
func (e *Editor) installZip(ctx context.Context, kind string, files map[string]string) error {
	nonce, err := e.formNonce(ctx, "/wp-admin/"+kind+"-install.php?tab=upload")
	if err != nil {
		return err
	}
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	file, err := form.CreateFormFile(kind+"zip", kind+".zip")
	if err != nil {
		return err
	}
	if err := errors.Join(writeZip(file, files), form.WriteField("_wpnonce", nonce), form.Close()); err != nil {
		return err
	}
	header := http.Header{"Content-Type": {form.FormDataContentType()}}
	page, _, err := e.do(ctx, http.MethodPost, "/wp-admin/update.php?action=upload-"+kind, header, body.Bytes(), http.StatusOK)
	if err != nil || bytes.Contains(page, []byte("installed successfully")) {
		return err
	}
	_, report, _ := bytes.Cut(page, []byte(`<div class="wrap">`))
	return fmt.Errorf("the dashboard says %.600q", report)
}

// writeZip does not compress, so the archive is as large as its files.
func writeZip(w io.Writer, files map[string]string) error {
	archive := zip.NewWriter(w)
	for name, text := range files {
		file, err := archive.CreateHeader(&zip.FileHeader{Name: name})
		if err != nil {
			return err
		}
		if _, err := io.WriteString(file, text); err != nil {
			return err
		}
	}
	return archive.Close()
}
