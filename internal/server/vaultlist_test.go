package server_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/local"
	"graven/internal/server"
	"graven/internal/testkit/tally"
)

// lateNode learns of the vault "fresh" only when it catches up, and then takes a while to open it.
type lateNode struct {
	*node
	leaderless bool
	opening    time.Duration
	openAt     time.Time // zero until it has caught up
}

func (n *lateNode) Incomplete() bool { return time.Now().Before(n.openAt) }

func (n *lateNode) CatchUpAll(ctx context.Context) (map[string]string, error) {
	if n.leaderless {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	n.openAt = time.Now().Add(n.opening)
	return map[string]string{}, nil
}

func (n *lateNode) Vaults(ctx context.Context) ([]string, error) {
	if n.openAt.IsZero() || n.Incomplete() {
		return []string{"main"}, nil
	}
	return n.node.Vaults(ctx)
}

// listWay is a request for the list of vaults, and what a node that stays behind answers after how long.
type listWay struct {
	path    string // empty: S3
	headers []string
	waits   time.Duration
	says    string
}

func (l listWay) ask(f *s3Front) string {
	w, handler := httptest.NewRecorder(), f.handler.S3()
	r := f.sign(s3Root, "GET", "/", "").Request
	if l.path != "" {
		handler, r = f.handler, httptest.NewRequest(http.MethodGet, l.path, nil)
		r.Header.Set("Authorization", "Bearer "+token)
	}
	if len(l.headers) > 0 {
		r.Header.Set(l.headers[0], l.headers[1])
	}
	handler.ServeHTTP(w, r)
	return fmt.Sprintf("status=%d complete=%s %s", w.Code, w.Header().Get("Graven-Complete"), w.Body)
}

const typedList = ledgerAPI + "ListVaults?encoding=json&message=%7B%7D"

func TestNodeCatchesUpBeforeItListsVaults(t *testing.T) {
	tally.FromCI(t)
	const refused, header = "status=503", "Graven-Consistency"
	ways := []listWay{
		{"", nil, 10 * time.Second, refused},
		{"", []string{header, "eventual"}, time.Second / 2, "main"},
		{"/vaults", nil, 3 * time.Second, `"partial":true`},
		{"/vaults", []string{header, "linearizable"}, 3 * time.Second, `"partial":true`},
		{"/vaults", []string{"Graven-Complete", "true"}, 10 * time.Second, refused},
		{typedList, nil, time.Second / 2, "complete=false"},
		{typedList, []string{header, "eventual"}, time.Second / 2, "complete=false"},
		{typedList, []string{header, "linearizable"}, 10 * time.Second, refused},
		{typedList, []string{header, "bounded=1ms"}, 10 * time.Second, refused},
		{typedList, []string{"Graven-Complete", "true"}, 10 * time.Second, refused},
	}
	for name, n := range map[string]lateNode{"behind": {}, "opening": {opening: time.Second}, "copying": {opening: time.Hour}, "leaderless": {leaderless: true}} {
		t.Run(name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T) {
				f := serveLate(t, &n)
				for _, way := range ways {
					time.Sleep(time.Second)
					n.openAt = time.Time{}
					says, waits := way.says, way.waits
					if !n.leaderless && n.opening < way.waits {
						says, waits = "fresh", n.opening
					}
					began := time.Now()
					got := way.ask(f)
					if waited := time.Since(began).Round(time.Second / 2); waited != waits || !strings.Contains(got, says) {
						t.Errorf("%v: expected %s after %v, got after %v: %s", way, says, waits, waited, got)
					}
				}
			})
		})
	}
}

func TestBoundedListOutlastsAShortPartition(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := &lateNode{}
		f, way := serveLate(t, n), listWay{path: typedList, headers: []string{"Graven-Consistency", "bounded=1m"}}
		for _, want := range []string{"complete=true", "complete=true", "status=503"} {
			if got := way.ask(f); !strings.Contains(got, want) {
				t.Errorf("after %v: expected %s: %s", time.Since(f.began), want, got)
			}
			n.leaderless = true
			time.Sleep(40 * time.Second)
		}
	})
}

func serveLate(t *testing.T, n *lateNode) *s3Front {
	store, err := local.Create(t.Context(), t.TempDir(), base.CreateOptions{}, base.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	if _, err := store.CreateVault(t.Context(), base.CreateOptions{Vault: "fresh"}); err != nil {
		t.Fatal(err)
	}
	n.node = &node{Store: store}
	h, err := server.New(n, server.Options{Token: token, Cluster: n, MaxGrantAge: server.NoGrantAge})
	if err != nil {
		t.Fatal(err)
	}
	return &s3Front{running: &running{handler: h, store: store}, t: t, began: time.Now()}
}
