package console

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

var sharedConsole = sync.OnceValue(func() http.Handler { return New(nil, "ledger.example", "") })

func get(target string, headers ...string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest("GET", target, nil)
	for pair := range slices.Chunk(headers, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	sharedConsole().ServeHTTP(w, r)
	return w
}

func TestWhoGetsWhat(t *testing.T) {
	const here = "http://127.0.0.1:7410/console/"
	for _, c := range []struct {
		target  string
		headers []string
		want    int
	}{
		{here, nil, 200},
		{"http://[::1]:7410/console/", nil, 200},
		{"http://LOCALHOST/console/", nil, 200},
		{"http://ledger.example/console/", nil, 200},
		{"https://other.example/console/", nil, 200},
		{"http://rebound.example:7410/console/", nil, 421},
		{"http://localhost.rebound.example/console/assets/log.js", nil, 421},
		{here + "assets/log.js", []string{"Origin", "http://127.0.0.1:7410"}, 200},
		{here + "assets/log.js", []string{"Origin", "http://127.0.0.1:7411"}, 403},
		{here + "assets/log.js", []string{"Origin", "null"}, 403},
		{here + "assets/log.js", []string{"Origin", "http://front.example", "Via", "1.0 front"}, 200},
		{here + "assets/log.js", []string{"Origin", "https://other.example", "Via", "1.0 front", "Sec-Fetch-Site", "cross-site"}, 403},
		{here + "assets/log.js", []string{"If-None-Match", get(here + "assets/log.js").Header().Get("ETag")}, 304},
		{here + "log", nil, 400},
		{here + "trust?vault=%3Cscript%3E", nil, 400},
		{here + "frame", nil, 404},
		{here + "pages/log.html", nil, 404},
	} {
		w := get(c.target, c.headers...)
		wantPolicy := policy
		if c.want < 400 && strings.HasSuffix(c.target, ".js") {
			wantPolicy = "default-src 'none'; frame-ancestors 'none'"
		}
		if w.Code != c.want || w.Header().Get("Content-Security-Policy") != wantPolicy || c.want >= 400 && !strings.HasPrefix(w.Header().Get("Content-Type"), "text/plain") {
			t.Errorf("%s %v: %d, wanted %d: %v", c.target, c.headers, w.Code, c.want, w.Header())
		}
	}
}

// TestPagesAreWhole: each page comes to its end, and has its module and every element that this names.
func TestPagesAreWhole(t *testing.T) {
	for _, p := range pages {
		html := get("http://localhost/console/" + p.Name + "?vault=main").Body.String()
		ids := regexp.MustCompile(`(?:\$|\bfield)\('(\w+)'\)`).FindAllStringSubmatch(get("http://localhost/console/assets/"+p.Name+".js").Body.String(), -1)
		if len(ids) == 0 || !strings.Contains(html, "</html>") {
			t.Errorf("%s: its module names %d elements of %s", p.Name, len(ids), html)
		}
		for _, id := range ids {
			if strings.Count(html, ` id="`+id[1]+`"`) != 1 {
				t.Errorf("%s has no element %q, or two", p.Name, id[1])
			}
		}
	}
}
