package console

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"fmt"
	"html/template"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"graven/internal/console/verifier"
	"graven/internal/engine/base"
	"graven/internal/util/proxy"
	"graven/internal/wire/tlog"
)

// Path is where the console is. Its pages find the API one folder above, also behind a proxy.
const Path = "/console/"

var (
	//go:embed pages
	templates embed.FS
	//go:embed assets
	assets embed.FS
)

// policy lets a page load its own files and ask its own server. Images and PDF come from bytes that it
// has verified. No string can become markup.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self' blob:; frame-src blob:; " +
	"form-action 'self'; base-uri 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

type console struct {
	hosts    []string
	provider Provider // nil: none
	pages    map[string]*template.Template
	files    map[string]file
}

// file is an asset as it is sent.
type file struct {
	plain, packed []byte
	etag          string
}

// New returns the handler of all paths that begin with [Path]. It is safe for concurrent use. Its login page
// offers the sign-in of provider, unless that is nil.
//
// Without TLS it answers only to an IP address, to localhost and to the names in hosts, so that nobody
// can lend it a name of his own by DNS. With TLS the certificate sees to that.
func New(provider Provider, hosts ...string) http.Handler { return newConsole(provider, hosts) }

// ForTenants is like [New] for a server with several tenants under one web origin. The caller removes
// the tenant's prefix from the request's path. The pages show the tenant's name, and keep the verifier
// keys and checkpoints of each tenant separate.
func ForTenants(provider Provider, hosts ...string) func(w http.ResponseWriter, r *http.Request, tenant string) {
	return newConsole(provider, hosts).serve
}

func newConsole(provider Provider, hosts []string) *console {
	c := &console{hosts: append([]string{"localhost"}, hosts...), provider: provider, pages: map[string]*template.Template{}, files: map[string]file{}}
	for _, p := range pages {
		c.pages[p.Name] = template.Must(template.ParseFS(templates, "pages/frame.html", "pages/"+p.Name+".html"))
	}
	c.load(assets, "")
	c.load(verifier.Files, "verifier/")
	return c
}

// load takes files that are a part of the program: nothing here can fail.
func (c *console) load(from embed.FS, below string) {
	z := gzip.NewWriter(nil)
	_ = fs.WalkDir(from, ".", func(name string, e fs.DirEntry, _ error) error {
		if !e.IsDir() {
			plain, _ := from.ReadFile(name)
			var packed bytes.Buffer
			z.Reset(&packed)
			_, _ = z.Write(plain)
			_ = z.Close()
			c.files[below+name] = file{plain, packed.Bytes(), fmt.Sprintf(`W/"%.12x"`, sha256.Sum256(plain))}
		}
		return nil
	})
}

func (c *console) ServeHTTP(w http.ResponseWriter, r *http.Request) { c.serve(w, r, "") }

func (c *console) serve(w http.ResponseWriter, r *http.Request, tenant string) {
	h := w.Header()
	h.Set("Content-Security-Policy", policy)
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", "no-cache")
	if status, why := c.refusal(r); status != 0 {
		http.Error(w, why, status)
		return
	}
	name := cmp.Or(strings.TrimPrefix(r.URL.Path, Path), "overview")
	if c.isSignIn(r) {
		c.signIn(w, r)
		return
	}
	if f, is := c.files[name]; is {
		f.serve(w, r, name)
		return
	}
	start := Path
	if tenant != "" {
		start = "/t/" + tenant + Path
	}
	i := slices.IndexFunc(pages, func(p page) bool { return p.Name == name })
	if i < 0 {
		http.Error(w, "page not found; the console starts at "+start, http.StatusNotFound)
		return
	}
	p := pages[i]
	p.Tenant, p.SignIn = tenant, c.provider != nil
	if p.Vault = r.URL.Query().Get("vault"); (p.OfVault || p.Vault != "") && base.CheckName(p.Vault) != nil {
		http.Error(w, fmt.Sprintf("invalid vault name %+.70q; choose a vault at %s", p.Vault, start), http.StatusBadRequest)
		return
	}
	h.Set("Content-Type", "text/html; charset=utf-8")
	c.render(w, r, p)
}

// refusal is why a request gets nothing; status 0: it does.
func (c *console) refusal(r *http.Request) (status int, why string) {
	host, origin := (&url.URL{Host: r.Host}).Hostname(), r.Header.Get("Origin")
	named := func(host string) bool {
		return slices.ContainsFunc(c.hosts, func(h string) bool { return h != "" && strings.EqualFold(h, host) })
	}
	from, err := url.Parse(origin)
	// Over plain HTTP a browser sends no Sec-Fetch-Site, and a proxy may have replaced Host. The files are
	// public, and the browser still withholds them from other sites, because no CORS header allows it.
	site := r.Header.Get("Sec-Fetch-Site")
	undecidable := site == "" && proxy.Forwarded(r)
	switch {
	case r.TLS == nil && net.ParseIP(host) == nil && !named(host):
		return http.StatusMisdirectedRequest, fmt.Sprintf("the console is not served under the host name %+.255q; to allow that name, start graven serve with a --public-url that contains it", host)
	case origin != "" && site != "same-origin" && !undecidable && (err != nil || from.Host != r.Host):
		return http.StatusForbidden, fmt.Sprintf("the console refuses requests from pages of another site, %+.255q; open the console directly", origin)
	case r.Method != http.MethodGet && r.Method != http.MethodHead && !c.isSignIn(r):
		return http.StatusMethodNotAllowed, "the console's pages take only GET and HEAD"
	}
	return 0, ""
}

// types do not depend on what the machine's own list says.
var types = map[string]string{".js": "text/javascript", ".css": "text/css", ".svg": "image/svg+xml"}

func (f file) serve(w http.ResponseWriter, r *http.Request, name string) {
	h, body := w.Header(), f.plain
	h.Set("Content-Type", cmp.Or(types[path.Ext(name)], "text/plain")+"; charset=utf-8")
	if path.Ext(name) == ".js" {
		// A module runs under the policy of its page. Its own applies only if it is opened by itself, so it allows nothing.
		// A page loads about 70 modules, and the long policy would be a tenth of its weight.
		h.Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'")
	}
	h.Set("ETag", f.etag)
	h.Add("Vary", "Accept-Encoding")
	if tlog.TakesGzip(r.Header) {
		h.Set("Content-Encoding", "gzip")
		body = f.packed
	}
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(body))
}
