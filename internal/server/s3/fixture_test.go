package s3

import (
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/maintenance/check"
	"graven/internal/server/reads"
	"graven/internal/testkit/retentiontest"
)

// client sends requests to a handler over a store in memory, with a clock that the test advances.
type client struct {
	*retentiontest.Fixture
	handler *Handler
	actor   string
	actions []Action
	prefix  string
	// beforeCommit is called once, between the planning of a transaction and its commit.
	beforeCommit func()
}

func newClient(t testing.TB) *client {
	f := retentiontest.New(t, base.Options{})
	h := New(Options{Now: f.Clock.Now, Disposes: true})
	t.Cleanup(h.Close)
	return &client{Fixture: f, handler: h, actor: "root", actions: []Action{Look, Read, Write, Manage, Override}}
}

// restart replaces the store and the handler by those of a new process.
func (c *client) restart() {
	c.handler.Close()
	c.Reopen()
	c.handler = New(c.handler.opts)
	c.T.Cleanup(c.handler.Close)
}

// as returns a client of the same store with other rights.
func (c *client) as(actor string, actions ...Action) *client {
	return &client{Fixture: c.Fixture, handler: c.handler, actor: actor, actions: append(actions, Look)}
}

// caller is the [Caller] of one request.
type caller struct {
	*client
	reserved int64
	owes     bool // it was allowed to read, and nothing was shown since
}

func (c *caller) Open(bucket string, a Action, prefix []byte) (*vault.Vault, string, error) {
	if !slices.Contains(c.actions, a) || a != Look && !bytes.HasPrefix(prefix, []byte(c.prefix)) {
		return nil, "", base.ErrDenied
	}
	c.owes = c.owes || a == Read
	v, err := c.Store.Vault(context.Background(), bucket)
	return v, c.actor, err
}

func (c *caller) Commit(v *vault.Vault, tx *vault.Tx) (*vault.Receipt, error) {
	if race := c.beforeCommit; race != nil {
		c.beforeCommit = nil
		race()
	}
	return v.Commit(context.Background(), tx)
}

func (c *caller) Show(reads.Event, *reads.Items) error {
	c.owes = false
	return nil
}

func (c *caller) Value(v *vault.Vault, e ledger.Entry) (Value, error) {
	value, err := v.View().Value(e)
	return openValue{value}, err
}

type openValue struct{ io.ReaderAt }

func (openValue) Close() error      { return nil }
func (openValue) Expect(_, _ int64) {}

func (c *caller) Reserve(n int64) error {
	c.reserved += n
	return nil
}

func (c *caller) Buckets() (vaults []*vault.Vault, err error) {
	names, err := c.Store.Vaults(context.Background())
	for _, name := range names {
		v, failed := c.Store.Vault(context.Background(), name)
		vaults, err = append(vaults, v), errors.Join(err, failed)
	}
	return vaults, err
}

func (c *caller) CreateBucket(name string) (*vault.Vault, error) {
	return c.Store.CreateVault(context.Background(), base.CreateOptions{Vault: name})
}

type response struct{ *httptest.ResponseRecorder }

// send sends a request such as "PUT /main/key" with headers such as "If-Match: *".
func (c *client) send(request, body string, headers ...string) response {
	c.T.Helper()
	method, target, _ := strings.Cut(request, " ")
	r := httptest.NewRequest(method, target, strings.NewReader(body))
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		r.Header.Add(name, value)
	}
	w, who := httptest.NewRecorder(), &caller{client: c}
	if c.handler.Serve(w, r, who); who.owes && w.Code < http.StatusMultipleChoices {
		c.T.Errorf("%.100s was answered without a record of the read", request)
	}
	return response{w}
}

// want is send, and ends the test unless the outcome is the expected one, such as "200" or "404 NoSuchKey".
func (c *client) want(outcome, request, body string, headers ...string) response {
	c.T.Helper()
	versions, races := c.Vault.Status().Versions, c.beforeCommit != nil
	r := c.send(request, body, headers...)
	if got := r.outcome(); got != outcome {
		c.T.Fatalf("%.100s %.200q: %s, expected %s: %.500s", request, headers, got, outcome, r.Body)
	}
	if r.Code >= http.StatusBadRequest && !races && c.Vault.Status().Versions != versions {
		c.T.Fatalf("%.100s was refused, but wrote a key", request)
	}
	return r
}

// put writes an object in the bucket main, and returns its version id.
func (c *client) put(key, body string, headers ...string) string {
	c.T.Helper()
	return c.want("200", "PUT /main/"+key, body, headers...).header("x-amz-version-id")
}

// has ends the test unless an object in the bucket main has a body.
func (c *client) has(key, body string) response {
	c.T.Helper()
	r := c.want("200", "GET /main/"+key, "")
	if r.Body.String() != body {
		c.T.Fatalf("%.100s has %d bytes %.60q, expected %d bytes %.60q", key, r.Body.Len(), r.Body, len(body), body)
	}
	return r
}

func (c *client) equal(what string, got, expected any) {
	c.T.Helper()
	if fmt.Sprint(got) != fmt.Sprint(expected) {
		c.T.Errorf("%s: %.1000v, expected %.1000v", what, got, expected)
	}
}

// check verifies the vault, which applies the rule of retention to the whole log again.
func (c *client) check() {
	c.T.Helper()
	report, err := check.Live(context.Background(), c.Vault, check.Options{}, nil)
	if c.Must(err); len(report.Findings) > 0 {
		c.T.Errorf("check finds %+v", report.Findings)
	}
}

func (r response) outcome() string {
	if r.Code < http.StatusBadRequest {
		return fmt.Sprint(r.Code)
	}
	return fmt.Sprint(r.Code, " ", r.text("Error/Code"))
}

// header finds a header in any spelling.
func (r response) header(name string) string {
	for spelled, values := range r.Header() {
		if strings.EqualFold(spelled, name) {
			return values[0]
		}
	}
	return ""
}

// texts returns the text of each element whose path ends with one of the given ones, in the order of the document.
func (r response) texts(paths ...string) (found []string) {
	var path, text string
	for d := xml.NewDecoder(bytes.NewReader(r.Body.Bytes())); ; {
		token, err := d.Token()
		if err != nil {
			return found
		}
		switch token := token.(type) {
		case xml.StartElement:
			path, text = path+"/"+token.Name.Local, ""
		case xml.CharData:
			text += string(token)
		case xml.EndElement:
			if slices.ContainsFunc(paths, func(p string) bool { return strings.HasSuffix(path, "/"+p) }) {
				found = append(found, text)
			}
			path = path[:strings.LastIndex(path, "/")]
		}
	}
}

func (r response) text(path string) string { return strings.Join(r.texts(path), " ") }
