package server_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/local"
	"graven/internal/server"
	"graven/internal/testkit/memnet"
)

const token = "a-token-of-the-tests"

// running is a server over a new store.
type running struct {
	*httptest.Server
	handler *server.Server
	store   *store.Store
	vault   *vault.Vault
	dir     string

	network *memnet.Network // nil: it listens on a socket
	h1, h2  *http.Client    // for network
}

func start(t *testing.T, o server.Options) *running {
	t.Helper()
	r := unstarted(t, o)
	r.listen(t, httptest.NewUnstartedServer(r.handler))
	return r
}

func unstarted(t *testing.T, o server.Options) *running {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "store")
	store, err := local.Create(t.Context(), dir, base.CreateOptions{}, base.Options{SnapshotEvery: -1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := store.Close(); err != nil {
			t.Error(err)
		}
	})
	v, err := store.Vault(t.Context(), "main")
	if err != nil {
		t.Fatal(err)
	}
	o.Token = token
	h, err := server.New(store, o)
	if err != nil {
		t.Fatal(err)
	}
	return &running{handler: h, store: store, vault: v, dir: dir}
}

func (r *running) listen(t *testing.T, s *httptest.Server) {
	s.Config.Protocols = new(http.Protocols)
	s.Config.Protocols.SetHTTP1(true)
	s.Config.Protocols.SetUnencryptedHTTP2(true)
	s.Start()
	t.Cleanup(s.Close)
	r.Server = s
}

// do sends a request with the token and returns the answer with its body.
func (r *running) do(t *testing.T, method, path string, body io.Reader, headers ...string) (*http.Response, string) {
	t.Helper()
	q, err := http.NewRequestWithContext(t.Context(), method, r.URL+path, body)
	if err != nil {
		t.Fatal(err)
	}
	q.Header.Set("Authorization", "Bearer "+token)
	for i := 0; i < len(headers); i += 2 {
		q.Header.Set(headers[i], headers[i+1])
	}
	a, err := cmp.Or(r.h1, http.DefaultClient).Do(q)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Body.Close()
	b, err := io.ReadAll(a.Body)
	if err != nil {
		t.Fatal(err)
	}
	return a, string(b)
}

// withToken shows the token in calls of the typed API.
func withToken(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
		r.Header().Set("Authorization", "Bearer "+token)
		return next(ctx, r)
	}
}

// grant gives a new token what g says, in the vault main.
func (r *running) grant(t *testing.T, g server.Grant) (token string) { return grantIn(t, r.vault, g) }

func grantIn(t *testing.T, v *vault.Vault, g server.Grant) (token string) {
	t.Helper()
	token = server.NewToken()
	g.Credential = server.TokenCredential(token)
	if _, err := g.Put(t.Context(), v, retention.Change{Actor: "a test"}); err != nil {
		t.Fatal(err)
	}
	return token
}

// put writes keys and their values into the vault main.
func (r *running) put(t *testing.T, pairs ...string) (seq uint64) {
	t.Helper()
	tx := &vault.Tx{}
	for i := 0; i < len(pairs); i += 2 {
		tx.Put([]byte(pairs[i]), vault.Bytes([]byte(pairs[i+1])), vault.PutOptions{})
	}
	receipt, err := r.vault.Commit(t.Context(), tx)
	if err != nil {
		t.Fatal(err)
	}
	return receipt.Seq
}

// said is an error as all routes answer it.
type said struct{ Code, Message string }

// h2 speaks HTTP/2 without TLS, which streams both ways need.
var h2 = func() *http.Client {
	t := &http.Transport{Protocols: new(http.Protocols)}
	t.Protocols.SetUnencryptedHTTP2(true)
	return &http.Client{Transport: t}
}()

// streams are the methods of the typed API that answer with more than one message.
var streams = []string{"CommitStream", "Find", "Follow"}

// ask sends a message of JSON to a method of the typed API, and returns how that ended and
// all that was answered. Of a stream it hears the first message.
func (r *running) ask(t *testing.T, as, method, body string) (end said, heard string) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	streaming := slices.Contains(streams, method[strings.LastIndexByte(method, '/')+1:])
	kind := "application/json"
	if streaming {
		kind = "application/connect+json"
		body = string(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(body)))) + body
	}
	q, err := http.NewRequestWithContext(ctx, "POST", r.URL+method, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	q.Header.Set("Content-Type", kind)
	if as != "" {
		q.Header.Set("Authorization", "Bearer "+as)
	}
	a, err := cmp.Or(r.h2, h2).Do(q)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Body.Close()
	if !streaming || a.Header.Get("Content-Type") != kind {
		b, err := io.ReadAll(a.Body)
		if err == nil && a.StatusCode != http.StatusOK {
			err = json.Unmarshal(b, &end)
		}
		if err != nil {
			t.Fatalf("%s: %s: %v: %s", method, a.Status, err, b)
		}
		return end, string(b)
	}
	var head [5]byte
	_, err = io.ReadFull(a.Body, head[:])
	message := make([]byte, binary.BigEndian.Uint32(head[1:]))
	_, more := io.ReadFull(a.Body, message)
	if err := errors.Join(err, more); err != nil {
		t.Fatalf("%s: %v", method, err)
	}
	var last struct {
		said
		Error said
	}
	if err := json.Unmarshal(bytes.TrimSpace(message), &last); err != nil {
		t.Fatalf("%s: %v: %s", method, err, message)
	}
	if last.Error.Code != "" {
		return last.Error, string(message)
	}
	return last.said, string(message)
}

// putSystem writes a key of the vault's own space, as no client can.
func (r *running) putSystem(t *testing.T, key, value string) {
	t.Helper()
	tx := &vault.Tx{}
	tx.In(record.SpaceSystem)
	tx.Put([]byte(key), vault.Bytes([]byte(value)), vault.PutOptions{})
	if _, err := r.vault.Commit(t.Context(), tx); err != nil {
		t.Fatal(err)
	}
}
