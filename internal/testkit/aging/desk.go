package aging

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"

	"graven/internal/server"
	"graven/internal/server/s3/sigv4"
	"graven/internal/sql"
)

const token = "the-token-of-the-ager-0123456789"

// A desk uses a store through SQL and a server's handlers, without a network. Each step takes a second.
type desk struct {
	*Store
	server  *server.Server
	session *sql.Session
}

func (s *Store) openDesk() desk {
	db := must(sql.Open(sql.Vault{Vault: s.Main}, sql.Options{Rand: rand.Reader, Now: s.Now}))
	return desk{Store: s, session: must(db.Session("shop")), server: must(server.New(s.Store, server.Options{Token: token}))}
}

func (d desk) leave() {
	d.server.Close()
	check(d.session.Close())
}

func (d desk) sql(format string, args ...any) {
	d.Pass(time.Second)
	p := must(d.session.Prepare(must(sql.Parse(fmt.Sprintf(format, args...)))[0], nil))
	must(p.Run(d.ctx, nil, func([]any) error { return nil }))
	check(p.Close())
}

func (d desk) send(h http.Handler, r *http.Request) {
	d.Pass(time.Second)
	w := httptest.NewRecorder()
	if h.ServeHTTP(w, r); w.Code >= http.StatusMultipleChoices {
		check(fmt.Errorf("%s %s: status %d: %s", r.Method, r.URL, w.Code, w.Body))
	}
}

func (d desk) request(method, path, body string) *http.Request {
	return httptest.NewRequestWithContext(d.ctx, method, "http://127.0.0.1"+path, strings.NewReader(body))
}

// read gets a value, for a purpose that is also the case.
func (d desk) read(key, purpose string) {
	r := d.request(http.MethodGet, "/values/main/"+key, "")
	r.Header.Set("Authorization", "Bearer "+token)
	r.Header.Set("Graven-Purpose", purpose)
	r.Header.Set("Graven-Case", purpose)
	d.send(d.server, r)
}

func (d desk) s3(method, key, body string) {
	r := d.request(method, "/main/"+key, body)
	r.Header.Set("Content-Length", fmt.Sprint(len(body)))
	sigv4.Sign(r, "admin", token, time.Now()) // the server compares it with the real time
	d.send(d.server.S3(), r)
}

func (d desk) events(stream string, count int) {
	line := fmt.Sprintf(`{"time":%q,"user":"u-%d","action":"view"}`+"\n", d.Now().Format(time.RFC3339), d.dice.IntN(100))
	r := d.request(http.MethodPost, "/events/main/"+stream, strings.Repeat(line, count))
	r.Header.Set("Authorization", "Bearer "+token)
	d.send(d.server, r)
}
