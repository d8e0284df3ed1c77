package server_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/scrub"
	"graven/internal/server"
	"graven/internal/storage/fsx"
)

// expiring is a server in fake time, and a caller whose access ends in a minute.
type expiring struct {
	handler *server.Server
	store   *store.Store
	vault   *vault.Vault
	grant   server.Grant
	code    string // of the error that ends its requests
	show    func(*http.Request)
}

// forEachExpiry runs a test for each way in which access can expire.
func forEachExpiry(t *testing.T, test func(*testing.T, *expiring)) {
	for _, kind := range []string{"grant", "certificate", "issuing certificate", "gateway", "shortened grant"} {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, newExpiring(t, kind)) })
		})
	}
}

func newExpiring(t *testing.T, kind string) *expiring {
	store, err := store.Create(t.Context(), base.Host{Disk: fsx.NewMem(), Now: time.Now, Rand: rand.Reader, Owner: "a test"}, base.CreateOptions{}, base.Options{}, scrub.New)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	e := &expiring{store: store, grant: server.Grant{Credential: "cert:dns:robot", Actor: "robot", Roles: []string{"admin"}}, code: "unauthenticated"}
	if e.handler, err = server.New(store, server.Options{Token: token, Gateway: "Shown"}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.handler.Close)
	if e.vault, err = store.Vault(t.Context(), "main"); err != nil {
		t.Fatal(err)
	}
	soon, later := time.Now().Add(time.Minute), time.Now().Add(time.Hour)
	chain := []*x509.Certificate{{DNSNames: []string{"robot"}, NotAfter: soon}, {NotAfter: later}}
	state := &tls.ConnectionState{PeerCertificates: chain, VerifiedChains: [][]*x509.Certificate{chain}}
	e.show = func(r *http.Request) { r.TLS = state }
	switch kind {
	case "grant":
		chain[0].NotAfter, e.grant.Expires, e.code = later, soon, "permission_denied"
	case "lasting grant":
		chain[0].NotAfter, e.code = later, "permission_denied"
	case "shortened grant":
		chain[0].NotAfter, e.code = later, "permission_denied"
		time.AfterFunc(time.Second, func() {
			e.grant.Expires = soon
			e.putGrant(t)
		})
	case "issuing certificate":
		chain[0].NotAfter, chain[1].NotAfter = later, soon
	case "gateway":
		e.show = func(r *http.Request) {
			credential, _ := server.GatewayCredential(&http.Request{TLS: state}, nil) // no provider can fail
			r.Header.Set("Shown", credential)
		}
	}
	e.putGrant(t)
	return e
}

func (e *expiring) putGrant(t *testing.T) {
	if _, err := e.grant.Put(t.Context(), e.vault, retention.Change{Actor: "a test"}); err != nil {
		t.Fatal(err)
	}
}

func (e *expiring) serve(ctx context.Context, w http.ResponseWriter, method, path string, body io.Reader) {
	r := httptest.NewRequestWithContext(ctx, method, path, body)
	if strings.HasPrefix(path, "/graven.") {
		r.Header.Set("Content-Type", "application/connect+json")
	}
	e.show(r)
	server.CloseExpiredConnections(e.handler).ServeHTTP(w, r)
}

// follow returns all that a Follow stream delivers, and how long it lasts. It gives up after half an hour.
func (e *expiring) follow(t *testing.T) (string, time.Duration) {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Minute)
	defer cancel()
	const ask = `{"vault":"main"}`
	w, began := httptest.NewRecorder(), time.Now()
	e.serve(ctx, w, "POST", ledgerAPI+"Follow", bytes.NewReader(append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(ask))), ask...)))
	return w.Body.String(), time.Since(began)
}

func TestIdleStreamEndsAtExpiry(t *testing.T) {
	forEachExpiry(t, func(t *testing.T, e *expiring) {
		text, lasted := e.follow(t)
		if lasted != time.Minute || !strings.Contains(text, "genesis") || !strings.Contains(text, `"code":"`+e.code) || !strings.Contains(text, "expired at") {
			t.Errorf("after %v: %s", lasted, text)
		}
		w := httptest.NewRecorder()
		e.serve(t.Context(), w, "GET", "/log/main/checkpoint", nil)
		closes := w.Result().Header.Get("Connection") == "close"
		if w.Code != http.StatusUnauthorized || closes != strings.HasSuffix(t.Name(), "certificate") {
			t.Errorf("a later request: %d, %v", w.Code, w.Result().Header)
		}
	})
}

func TestExtendedGrantKeepsItsStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newExpiring(t, "grant")
		guest, err := e.handler.GatewayGuest(t.Context(), "main", e.grant.Credential)
		if err != nil {
			t.Fatal(err)
		}
		idle, stop := guest.Bind(t.Context())
		defer stop()
		time.AfterFunc(time.Second, func() {
			e.grant.Expires = e.grant.Expires.Add(time.Minute)
			e.putGrant(t)
		})
		time.AfterFunc(119*time.Second, func() {
			if idle.Err() != nil {
				t.Error("an idle guest is dismissed too early")
			}
		})
		if text, lasted := e.follow(t); lasted != 2*time.Minute {
			t.Errorf("after %v: %s", lasted, text)
		}
		if synctest.Wait(); !errors.Is(context.Cause(idle), base.ErrDenied) {
			t.Errorf("an idle guest: %v", context.Cause(idle))
		}
	})
}

// slowClient takes 20 seconds for each read and each write.
type slowClient struct {
	*httptest.ResponseRecorder
	reads   int
	aborted bool
}

func (c *slowClient) Write(p []byte) (int, error) {
	time.Sleep(20 * time.Second)
	return c.ResponseRecorder.Write(p)
}

func (c *slowClient) SetWriteDeadline(at time.Time) error {
	c.aborted = c.aborted || !at.IsZero() && at.Before(time.Now())
	return nil
}

func (c *slowClient) Read(p []byte) (int, error) {
	time.Sleep(20 * time.Second)
	if c.reads++; c.reads > 5 {
		return 0, io.EOF
	}
	return copy(p, "x"), nil
}

func TestTransfersEndAtExpiry(t *testing.T) {
	const size = 1 << 20
	for _, path := range []string{"/values/main/large", "/sync/main/delta"} {
		forEachExpiry(t, func(t *testing.T, e *expiring) {
			value := make([]byte, size)
			_, _ = rand.Read(value) // it never fails
			content, err := e.vault.StageBytes(t.Context(), value, "")
			if err != nil {
				t.Fatal(err)
			}
			tx := &vault.Tx{}
			tx.Put([]byte("large"), content, vault.PutOptions{})
			if _, err := e.vault.Commit(t.Context(), tx); err != nil {
				t.Fatal(err)
			}
			if err := e.vault.Publish(); err != nil {
				t.Fatal(err)
			}
			w := &slowClient{ResponseRecorder: httptest.NewRecorder()}
			func() {
				defer func() { // a handler may also abort by a panic
					if r := recover(); r != nil && fmt.Sprint(r) != http.ErrAbortHandler.Error() {
						panic(r)
					}
				}()
				e.serve(t.Context(), w, "GET", path, nil)
			}()
			if w.Code != http.StatusOK || w.Body.Len() >= size || !w.aborted {
				t.Errorf("%s: status %d, %d bytes, aborted: %v", path, w.Code, w.Body.Len(), w.aborted)
			}
		})
	}
	forEachExpiry(t, func(t *testing.T, e *expiring) {
		w := httptest.NewRecorder()
		e.serve(t.Context(), w, "PUT", "/values/main/late", &slowClient{})
		if _, err := e.vault.View().Get([]byte("late")); err == nil || !strings.Contains(w.Body.String(), e.code) {
			t.Errorf("an upload: %d, %s; the key: %v", w.Code, w.Body, err)
		}
	})
}

func TestAnonymousReadersHaveTheirOwnRate(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{PublicLogs: true, Rate: 1e-6})
	for i, c := range []struct {
		peer, forwarded, path string
		want                  int
	}{
		{"192.0.2.1:1", "", "/status", 401}, // a failed login uses up nobody's rate
		{"192.0.2.1:1", "", "/log/main/checkpoint", 200},
		{"192.0.2.1:2", "192.0.2.7", "/log/main/checkpoint", 503},
		{"192.0.2.2:1", "", "/log/main/checkpoint", 200},
		{"[2001:db8::1]:1", "", "/log/main/checkpoint", 200},
		{"[2001:db8::2]:1", "", "/log/main/checkpoint", 503},
		{"[2001:db8:0:1::1]:1", "", "/log/main/checkpoint", 200},
	} {
		q, w := httptest.NewRequest("GET", c.path, nil), httptest.NewRecorder()
		q.RemoteAddr = c.peer
		q.Header.Set("X-Forwarded-For", c.forwarded)
		if r.handler.ServeHTTP(w, q); w.Code != c.want {
			t.Errorf("request %d from %s: %d, expected %d", i, c.peer, w.Code, c.want)
		}
	}
}
