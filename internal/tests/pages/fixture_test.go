package pages

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/local"
	"graven/internal/server"
	"graven/internal/wire/paging"
)

const token = "a-token-of-the-tests"

// fixture is a vault behind a server that counts what it answers.
type fixture struct {
	*testing.T
	store *store.Store
	vault *vault.Vault
	url   string

	requests, bytes atomic.Int64
	old             atomic.Bool // ignore the headers of package paging, as release 0.4.0 does
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	f := &fixture{T: t}
	f.store = must(local.Create(t.Context(), t.TempDir(), base.CreateOptions{}, base.Options{}))
	t.Cleanup(func() { _ = f.store.Close() })
	f.vault = must(f.store.Vault(t.Context(), "main"))
	handler := must(server.New(f.store, server.Options{Token: token}))
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f.requests.Add(1)
		r.Header.Del("Accept-Encoding")
		r.Header.Del("Connect-Accept-Encoding")
		if f.old.Load() {
			for _, name := range []string{paging.LimitHeader, paging.BeforeHeader, paging.ValuesHeader} {
				r.Header.Del(name)
			}
		}
		handler.ServeHTTP(countingWriter{w, &f.bytes}, r)
	}))
	t.Cleanup(s.Close)
	f.url = s.URL
	return f
}

type countingWriter struct {
	http.ResponseWriter
	bytes *atomic.Int64
}

func (w countingWriter) Write(p []byte) (int, error) {
	w.bytes.Add(int64(len(p)))
	return w.ResponseWriter.Write(p)
}

func (w countingWriter) Flush()                      { w.ResponseWriter.(http.Flusher).Flush() }
func (w countingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (f *fixture) dial(v *vault.Vault) *client.Client { return f.dialAt(f.url, v, token) }

func (f *fixture) dialAt(url string, v *vault.Vault, token string) *client.Client {
	f.Helper()
	c := must(client.New(client.Options{URL: url, Vault: v.Name(), State: client.NoState, VKey: v.VKeys()[0], Token: token, Patience: time.Minute}))
	if err := c.Update(f.Context()); err != nil {
		f.Fatal(err)
	}
	return c
}

// cost returns the requests and the bytes of answers that a job takes.
func (f *fixture) cost(job func()) (requests, bytes int64) {
	requests, bytes = f.requests.Load(), f.bytes.Load()
	job()
	return f.requests.Load() - requests, f.bytes.Load() - bytes
}

// commitAll commits transactions in their order, many in one group.
func commitAll(ctx context.Context, v *vault.Vault, txs []*vault.Tx) {
	var waits []func() (*vault.Receipt, error)
	for _, tx := range txs {
		waits = append(waits, v.CommitAsync(ctx, tx))
	}
	for _, wait := range waits {
		must(wait())
	}
}

func put(key, value string) *vault.Tx {
	tx := &vault.Tx{}
	tx.Put([]byte(key), vault.Bytes([]byte(value)), vault.PutOptions{})
	return tx
}

func (f *fixture) putVersions(key string, count int) {
	txs := make([]*vault.Tx, count)
	for i := range txs {
		txs[i] = put(key, "a value")
	}
	commitAll(f.Context(), f.vault, txs)
}
