package server_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
	"graven/internal/local"
	"graven/internal/server"
	"graven/internal/wire/ledgerpb"
)

// TestGrants: who has a token may do what it was granted, and nothing else, as long as it is.
func TestGrants(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	if a, text := r.do(t, "PUT", "/values/main/build%2Fa", nil); a.StatusCode != 200 {
		t.Fatal(a.Status, text)
	}
	grant := func(g server.Grant) (token string) {
		token = server.NewToken()
		g.Credential = server.TokenCredential(token)
		if _, err := g.Put(t.Context(), r.vault, retention.Change{Actor: "a test"}); err != nil {
			t.Fatal(err)
		}
		return token
	}
	reader := grant(server.Grant{Actor: "reader", Roles: []string{"read"}, Prefix: "build/"})
	writer := grant(server.Grant{Actor: "writer", Roles: []string{"append"}})
	old := grant(server.Grant{Actor: "old", Roles: []string{"admin"}, Expires: time.Now().Add(-time.Hour)})
	for _, c := range []struct {
		token, method, path string
		status              int
	}{
		{reader, "GET", "/values/main/build%2Fa", 200},
		{reader, "GET", "/values/main/other", 403},
		{reader, "PUT", "/values/main/build%2Fb", 403},
		{reader, "GET", "/log/main/checkpoint", 200},
		{reader, "GET", "/log/main/tile/entries/000.p/2", 403},
		{reader, "GET", "/values/none/build%2Fa", 403},
		{writer, "PUT", "/values/main/build%2Fb", 200},
		{writer, "GET", "/values/main/build%2Fb", 403},
		{old, "GET", "/values/main/build%2Fa", 401},
		{"graven_unknown", "GET", "/values/main/build%2Fa", 401},
	} {
		if a, text := r.do(t, c.method, c.path, nil, "Authorization", "Bearer "+c.token); a.StatusCode != c.status {
			t.Errorf("%s %s: %s, wanted %d: %s", c.method, c.path, a.Status, c.status, text)
		}
	}
	if _, err := server.Revoke(t.Context(), r.vault, retention.Change{Actor: "a test"}, server.TokenCredential(reader)); err != nil {
		t.Fatal(err)
	}
	if a, _ := r.do(t, "GET", "/values/main/build%2Fa", nil, "Authorization", "Bearer "+reader); a.StatusCode != 401 {
		t.Errorf("after it was revoked: %s", a.Status)
	}
}

// TestStrangersOpenNothing: a vault that cannot be opened is not tried again for each stranger.
func TestStrangersOpenNothing(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "store")
	store, err := local.Create(t.Context(), dir, base.CreateOptions{}, base.Options{})
	if err != nil {
		t.Fatal(err)
	}
	v, err := store.CreateVault(t.Context(), base.CreateOptions{Vault: "other"})
	if err != nil {
		t.Fatal(err)
	}
	known := grantIn(t, v, server.Grant{Actor: "x", Roles: []string{"read"}})
	if v, err = store.Vault(t.Context(), "main"); err != nil {
		t.Fatal(err)
	}
	elsewhere := grantIn(t, v, server.Grant{Actor: "y", Roles: []string{"read"}})
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	log := filepath.Join(dir, "vaults", "other", "log")
	if err := os.Rename(log, log+"-away"); err != nil {
		t.Fatal(err)
	}
	if store, err = local.Open(t.Context(), dir, base.Options{}); err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	h, err := server.New(store, server.Options{Token: token})
	if err != nil {
		t.Fatal(err)
	}
	ask := func(as string) int {
		q := httptest.NewRequestWithContext(t.Context(), "GET", "/values/other/a", nil)
		q.Header.Set("Authorization", "Bearer "+as)
		a := httptest.NewRecorder()
		h.ServeHTTP(a, q)
		return a.Code
	}
	if code := ask(known); code != 401 {
		t.Errorf("while it is shut: %d", code)
	}
	if err := os.Rename(log+"-away", log); err != nil {
		t.Fatal(err)
	}
	if code := ask(known); code != 401 {
		t.Errorf("it was tried again at once: %d", code)
	}
	if ask(elsewhere); ask(known) != 401 {
		t.Error("it was tried again for somebody who asked for it, and may do nothing there")
	}
	a := httptest.NewRecorder()
	if h.Metrics().ServeHTTP(a, httptest.NewRequestWithContext(t.Context(), "GET", "/", nil)); !strings.Contains(a.Body.String(), `graven_vault_writable{vault="other"} 0`) {
		t.Error("it was tried again for the metrics")
	}
	if code := ask(token); code != 404 {
		t.Errorf("the operator: %d", code)
	}
	if code := ask(known); code != 404 {
		t.Errorf("when it is open: %d", code)
	}
}

// TestWatchers: nobody knows who watches, so there is room for a few.
func TestWatchers(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	c := connect.NewClient[ledgerpb.HealthCheckRequest, ledgerpb.HealthCheckResponse](h2, r.URL+"/grpc.health.v1.Health/Watch", connect.WithGRPC())
	for i := range 65 {
		s, err := c.CallServerStream(ctx, connect.NewRequest(&ledgerpb.HealthCheckRequest{}))
		if err != nil {
			t.Fatal(err)
		}
		if heard := s.Receive(); heard != (i < 64) {
			t.Errorf("%d: %v, %v", i, heard, s.Err())
		}
		if e := new(connect.Error); i == 64 && (!errors.As(s.Err(), &e) || !strings.Contains(e.Message(), "64")) {
			t.Errorf("the last: %v", s.Err())
		}
	}
}

// TestRevokedStreams: what was granted ends in streams that are open, too.
func TestRevokedStreams(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	as := r.grant(t, server.Grant{Actor: "x", Roles: []string{"admin"}})
	r.grantTo(t, "cert:dns:other") // a record, so that there is something to hear
	commits := r.client(as).CommitStream(t.Context())
	defer func() { _ = errors.Join(commits.CloseRequest(), commits.CloseResponse()) }()
	if err := commits.Send(appending("x")); err != nil {
		t.Fatal(err)
	}
	if a, err := commits.Receive(); err != nil || a.Receipt == nil {
		t.Fatal(a, err)
	}
	log, err := r.client(as).Follow(t.Context(), connect.NewRequest(&ledgerpb.FollowRequest{Vault: "main"}))
	if err != nil || !log.Receive() {
		t.Fatal(err, log.Err())
	}
	defer log.Close()
	if _, err := server.Revoke(t.Context(), r.vault, retention.Change{Actor: "a test"}, server.TokenCredential(as)); err != nil {
		t.Fatal(err)
	}
	before := r.vault.View().Size()
	if err := commits.Send(appending("y")); err != nil && !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
	a, err := commits.Receive()
	denied := a.GetCode() == "permission_denied" || connect.CodeOf(err) == connect.CodePermissionDenied // or the stream has ended
	if !denied || r.vault.View().Size() != before {
		t.Errorf("a commit: %v, %v", a, err)
	}
	if log.Receive() || connect.CodeOf(log.Err()) != connect.CodePermissionDenied {
		t.Errorf("the log goes on: %v, %v", log.Msg(), log.Err())
	}
}

// TestConditionsAloneAreWritten: a transaction of conditions is a record too, and not for readers.
func TestConditionsAloneAreWritten(t *testing.T) {
	r := start(t, server.Options{})
	r.put(t, "a", "x")
	for _, role := range []string{"read", "prove", "audit"} {
		as := r.grant(t, server.Grant{Actor: role, Roles: []string{role}})
		before := r.vault.View().Size()
		if end, _ := r.ask(t, as, ledgerAPI+"Commit", `{"vault":"main","ops":[{"require":{"key":"a","if":{"present":true}}}]}`); end.Code != "permission_denied" || r.vault.View().Size() != before {
			t.Errorf("%s: %+v", role, end)
		}
	}
	many := strings.TrimSuffix(strings.Repeat(`{"requireUnchanged":{}},`, 17), ",")
	if end, _ := r.ask(t, token, ledgerAPI+"Commit", `{"vault":"main","ops":[`+many+`]}`); end.Code != "invalid_argument" || !strings.Contains(end.Message, "16") {
		t.Errorf("17 ranges: %+v", end)
	}
}

// TestRevokedDuringBody: what is revoked while a value comes is not written.
func TestRevokedDuringBody(t *testing.T) {
	r := start(t, server.Options{})
	writer := r.grant(t, server.Grant{Actor: "w", Roles: []string{"append"}})
	from, to := io.Pipe()
	go func() {
		_, _ = to.Write(make([]byte, 16<<20)) // more than a line holds: the handler has begun
		_, err := server.Revoke(t.Context(), r.vault, retention.Change{Actor: "admin"}, server.TokenCredential(writer))
		_ = to.CloseWithError(err)
	}()
	a, text := r.do(t, "PUT", "/values/main/late", from, "Authorization", "Bearer "+writer)
	if _, err := r.vault.View().Get([]byte("late")); a.StatusCode != 403 || !errors.Is(err, base.ErrNotFound) {
		t.Errorf("%s: %s; the key: %v", a.Status, text, err)
	}
}

// TestGrantForms: a grant is written in one way. What another reader might take for more, or for
// less, grants nothing.
func TestGrantForms(t *testing.T) {
	r := start(t, server.Options{})
	for doc, status := range map[string]int{
		`{"actor":"x","roles":["read"]}`:                                                                   404,
		`{"actor":"x","roles":["read"],"expires":"2999-01-01T00:00:00Z"}`:                                  404,
		`{"actor":"<x> & \u0001","roles":["read","prove"],"prefix":"b/","expires":"2999-01-01T00:00:00Z"}`: 403,
		`{"actor":"\u003cx","roles":["read"]}`:                                                             401,
		`{"actor":"x","roles":["read"],"prefix":"b/","prefix":""}`:                                         401,
		`{"actor":"x","roles":["read"],"prefix":"b/","PREFIX":""}`:                                         401,
		`{"actor":"x","roles":["read"],"prefix":null}`:                                                     401,
		`{"actor":"x","roles":["read"],"expires":"0001-01-01T00:00:00Z"}`:                                  401,
		`{"actor":"x","roles":["read"],"expires":"2001-01-01T00:00:00Z","Expires":null}`:                   401,
		`{"actor":"x","roles":["read"],"expires":"2999-01-01T00:00:00+01:00"}`:                             401,
		`{"actor":"x","roles":["read"],"expires":"2999-01-01T00:00:00.5Z"}`:                                401,
		`{"actor":"x","roles":["read"]} `:                                                                  401,
		`{"actor":"x","roles":["read"]}{}`:                                                                 401,
	} {
		shown := server.NewToken()
		r.putSystem(t, "grant/"+server.TokenCredential(shown), doc)
		if a, text := r.do(t, "GET", "/values/main/a", nil, "Authorization", "Bearer "+shown); a.StatusCode != status {
			t.Errorf("%s: %s, wanted %d: %s", doc, a.Status, status, text)
		}
	}
}

// TestGoneBeforeOpen: a stranger who has gone while a vault opens does not shut it for others.
func TestGoneBeforeOpen(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "store")
	store, err := local.Create(t.Context(), dir, base.CreateOptions{}, base.Options{})
	if err != nil {
		t.Fatal(err)
	}
	v, err := store.Vault(t.Context(), "main")
	if err != nil {
		t.Fatal(err)
	}
	known := grantIn(t, v, server.Grant{Actor: "x", Roles: []string{"read"}})
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	if store, err = local.Open(t.Context(), dir, base.Options{}); err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	h, err := server.New(store, server.Options{Token: token})
	if err != nil {
		t.Fatal(err)
	}
	ask := func(ctx context.Context, as string) int {
		q := httptest.NewRequestWithContext(ctx, "GET", "/values/main/a", nil)
		q.Header.Set("Authorization", "Bearer "+as)
		a := httptest.NewRecorder()
		h.ServeHTTP(a, q)
		return a.Code
	}
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	ask(gone, "nobody-knows-this-token")
	if code := ask(t.Context(), known); code != 404 {
		t.Errorf("then who may read: %d", code)
	}
}

// TestDamagedGrant: a grant that the disk does not give back is not none.
func TestDamagedGrant(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "store")
	store, err := local.Create(t.Context(), dir, base.CreateOptions{}, base.Options{})
	if err != nil {
		t.Fatal(err)
	}
	v, err := store.Vault(t.Context(), "main")
	if err != nil {
		t.Fatal(err)
	}
	known := grantIn(t, v, server.Grant{Actor: "on-a-bad-disk", Roles: []string{"read"}})
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	if store, err = local.Open(t.Context(), dir, base.Options{}); err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	if _, err := store.Vault(t.Context(), "main"); err != nil {
		t.Fatal(err)
	}
	changed := 0
	err = filepath.WalkDir(dir, func(path string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := os.ReadFile(path)
		if at := bytes.Index(b, []byte("on-a-bad-disk")); at >= 0 && err == nil {
			changed++
			b[at] ^= 1
			err = os.WriteFile(path, b, 0o600)
		}
		return err
	})
	if err != nil || changed == 0 {
		t.Fatal(changed, err)
	}
	h, err := server.New(store, server.Options{Token: token})
	if err != nil {
		t.Fatal(err)
	}
	q := httptest.NewRequestWithContext(t.Context(), "GET", "/values/main/a", nil)
	q.Header.Set("Authorization", "Bearer "+known)
	a := httptest.NewRecorder()
	if h.ServeHTTP(a, q); a.Code != 500 || !strings.Contains(a.Body.String(), "data_loss") {
		t.Errorf("%d: %s", a.Code, a.Body)
	}
}
