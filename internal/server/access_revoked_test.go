package server_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"

	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/server"
)

const largeValue = 512 << 10

// putLarge writes the key a/large.
func (e *expiring) putLarge(t *testing.T) {
	value := make([]byte, largeValue)
	_, _ = rand.Read(value) // it never fails
	content, err := e.vault.StageBytes(t.Context(), value, "")
	if err != nil {
		t.Fatal(err)
	}
	tx := &vault.Tx{}
	tx.Put([]byte("a/large"), content, vault.PutOptions{})
	_, err = e.vault.Commit(t.Context(), tx)
	if err := errors.Join(err, e.vault.Publish()); err != nil {
		t.Fatal(err)
	}
}

// regrant replaces the grant by words that are roles, a prefix such as "a/", or "TABLE=ACTION". Without any, it revokes it.
func (e *expiring) regrant(t *testing.T, words string) {
	if words == "" {
		if _, err := server.Revoke(t.Context(), e.vault, retention.Change{Actor: "a test"}, e.grant.Credential); err != nil {
			t.Error(err)
		}
		return
	}
	g := server.Grant{Credential: e.grant.Credential, Actor: e.grant.Actor}
	for word := range strings.FieldsSeq(words) {
		switch table, action, isTable := strings.Cut(word, "="); {
		case isTable:
			g.Tables = append(g.Tables, server.TableGrant{Table: table, Actions: []string{action}})
		case strings.HasSuffix(word, "/"):
			g.Prefix = word
		default:
			g.Roles = append(g.Roles, word)
		}
	}
	if _, err := g.Put(t.Context(), e.vault, retention.Change{Actor: "a test"}); err != nil {
		t.Error(err)
	}
}

// restart replaces the server.
func (e *expiring) restart(t *testing.T, o server.Options) {
	o.Token = token
	handler, err := server.New(e.store, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(handler.Close)
	e.handler = handler
}

// meddlingClient calls meddle when the first bytes of a response arrive.
type meddlingClient struct {
	*httptest.ResponseRecorder
	meddle func()
}

func (c meddlingClient) Write(p []byte) (int, error) {
	if c.Body.Len() == 0 && len(p) > 0 {
		c.meddle()
	}
	return c.ResponseRecorder.Write(p)
}

// arrivesWhole reports whether a response has a large value, although meddle is called when it begins.
func (e *expiring) arrivesWhole(t *testing.T, request, body string, meddle func()) bool {
	method, path, _ := strings.Cut(request, " ")
	r := httptest.NewRequestWithContext(t.Context(), method, path, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	e.show(r)
	w := meddlingClient{httptest.NewRecorder(), meddle}
	serveUntilAborted(e.handler, w, r)
	if w.Code != http.StatusOK {
		t.Errorf("%s: %d, %.200s", request, w.Code, w.Body)
	}
	return w.Body.Len() >= largeValue
}

func serveUntilAborted(h http.Handler, w http.ResponseWriter, r *http.Request) {
	defer func() {
		if r := recover(); r != nil && fmt.Sprint(r) != http.ErrAbortHandler.Error() {
			panic(r)
		}
	}()
	h.ServeHTTP(w, r)
}

func TestResponsesFollowTheirGrant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newExpiring(t, "lasting grant")
		e.putLarge(t)
		e.restart(t, server.Options{SQL: func(ctx context.Context, g *server.Guest, body []byte) (any, error) {
			_, _, _, err := g.EnterTables(ctx, string(body) == "write")
			return strings.Repeat("x", largeValue), err
		}})
		grants := []string{"admin", "audit", "read", "read a/", "read b/", "append", ""}
		for _, c := range []struct {
			request, body string
			enough        int // so many of the first grants cover it
		}{
			{"GET /values/main/a/large", "", 4},
			{"POST " + ledgerAPI + "Get", `{"vault":"main","key":"a/large"}`, 4},
			{"GET /sync/main/delta", "", 2},
			{"GET /packages/main", "", 2},
			{"POST /backups/main", "", 2},
			{"POST /sql/main", "read", 3},
			{"POST /sql/main", "write", len(grants)},
		} {
			for i, grant := range grants {
				e.regrant(t, "admin")
				if whole := e.arrivesWhole(t, c.request, c.body, func() { e.regrant(t, grant) }); whole != (i < c.enough) {
					t.Errorf("%s %s after a change to %q: complete is %v", c.request, c.body, grant, whole)
				}
			}
		}
	})
}

func TestUploadsFollowTheirGrant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newExpiring(t, "lasting grant")
		for grant, status := range map[string]int{"append a/": 200, "append b/": 403, "read": 403, "": 403} {
			e.regrant(t, "admin")
			change := readerFunc(func([]byte) (int, error) {
				e.regrant(t, grant)
				return 0, io.EOF
			})
			w, rest := httptest.NewRecorder(), bytes.NewReader(make([]byte, largeValue))
			inParts := readerFunc(func(p []byte) (int, error) { return rest.Read(p[:min(len(p), 4096)]) })
			e.serve(t.Context(), w, "PUT", "/values/main/a/k", io.MultiReader(change, inParts))
			if w.Code != status || (rest.Len() == 0) != (status == 200) {
				t.Errorf("after a change to %q: %d with %d bytes unread: %s", grant, w.Code, rest.Len(), w.Body)
			}
		}
	})
}

func TestPushEndsWithItsLineOfEdges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, edge := newExpiring(t, "lasting grant"), newExpiring(t, "lasting grant")
		edge.putLarge(t)
		var sent bytes.Buffer
		if err := delta.Write(t.Context(), edge.vault, &sent, delta.Position{}); err != nil {
			t.Fatal(err)
		}
		edges := []server.Edge{{Mirror: "edge", VKey: edge.vault.VKeys()[0], Credential: e.grant.Credential}}
		e.restart(t, server.Options{Edges: func() []server.Edge { return edges }})
		w := httptest.NewRecorder()
		e.serve(t.Context(), w, "POST", "/sync/edge/delta", readerFunc(func(p []byte) (int, error) {
			edges = nil
			return sent.Read(p[:min(len(p), 4096)])
		}))
		if sent.Len() == 0 || !strings.Contains(w.Body.String(), "list of edges") {
			t.Errorf("%d with %d bytes unread: %s", w.Code, sent.Len(), w.Body)
		}
	})
}

func TestIdleCommitStreamEndsAtRevocation(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		r := startInMemory(t, server.Options{})
		as := r.grant(t, server.Grant{Actor: "x", Roles: []string{"append"}})
		commits := r.client(as).CommitStream(t.Context())
		defer func() { _ = errors.Join(commits.CloseRequest(), commits.CloseResponse()) }()
		sent := commits.Send(appending("x"))
		_, received := commits.Receive()
		_, err := server.Revoke(t.Context(), r.vault, retention.Change{Actor: "a test"}, server.TokenCredential(as))
		if err := errors.Join(sent, received, err); err != nil {
			t.Fatal(err)
		}
		defer time.AfterFunc(5*time.Second, r.handler.Drain).Stop()
		if _, err := commits.Receive(); connect.CodeOf(err) != connect.CodePermissionDenied {
			t.Error(err)
		}
	})
}

// session returns the context of a SQL session that has begun a transaction.
func (e *expiring) session(t *testing.T, writes bool) (context.Context, *server.Guest) {
	guest, err := e.handler.GatewayGuest(t.Context(), "main", e.grant.Credential)
	if err == nil {
		_, _, _, err = guest.EnterTables(t.Context(), writes)
	}
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := guest.Bind(t.Context())
	t.Cleanup(stop)
	return ctx, guest
}

func TestSessionsFollowTheirGrant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newExpiring(t, "lasting grant")
		for _, c := range []struct{ from, to, ends string }{
			{"admin", "admin", ""},
			{"admin", "read append", ""},
			{"admin", "read", "writing"},
			{"admin", "t=select", "reading writing"},
			{"admin", "admin a/", "idle reading writing"},
			{"admin", "prove", "idle reading writing"},
			{"admin", "", "idle reading writing"},
			{"append", "read", "writing"},
			{"t=select t=insert", "admin", ""},
			{"t=select s.t=insert", "public.*=select s.*=insert", ""},
			{"t=select t=insert", "t=select", "writing"},
			{"t=select", "u=select", "reading writing"},
			{"*=select", "public.*=select", "reading writing"},
			{"t=select", "", "idle reading writing"},
		} {
			for _, state := range []string{"idle", "reading", "writing"} {
				e.regrant(t, c.from)
				ctx, guest := e.session(t, state != "reading")
				if state == "idle" {
					guest.Idle()
				}
				e.regrant(t, c.to)
				time.Sleep(time.Second)
				if errors.Is(context.Cause(ctx), base.ErrDenied) != strings.Contains(c.ends, state) {
					t.Errorf("from %q to %q, %s: %v", c.from, c.to, state, context.Cause(ctx))
				}
			}
		}
	})
}

func TestS3RevocationDuringDownload(t *testing.T) {
	t.Parallel()
	f := startS3(t, server.Options{})
	k := f.key(`"roles":["admin"]`)
	f.expect("ok", f.sign(k, "PUT", "/main/k", strings.Repeat("x", largeValue)))
	w := meddlingClient{httptest.NewRecorder(), func() {
		if _, err := server.Revoke(t.Context(), f.vault, retention.Change{Actor: "a test"}, server.S3Credential+k.id); err != nil {
			t.Error(err)
		}
	}}
	serveUntilAborted(f.handler.S3(), w, f.sign(k, "GET", "/main/k", "").Request)
	if w.Code != http.StatusOK || w.Body.Len() >= largeValue {
		t.Errorf("%d with %d bytes", w.Code, w.Body.Len())
	}
}
