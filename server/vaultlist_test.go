package server_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"graven"
	"graven/internal/testkit/tally"
	"graven/local"
	"graven/server"
)

// lateNode learns of the vault "fresh" only when it catches up, and then takes a while to open it.
type lateNode struct {
	*node
	server.Region
	leaderless bool
	opening    time.Duration
	openAt     time.Time // zero until it has caught up
}

func (*lateNode) RegisterService(string, http.Handler) {}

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

func TestNodeCatchesUpBeforeItListsVaults(t *testing.T) {
	tally.FromCI(t)
	lists := map[string]func(*s3Front) string{
		"S3": func(f *s3Front) string { return f.expect("ok", f.sign(s3Root, "GET", "/", "")).Body.String() },
		"HTTP": func(f *s3Front) string {
			w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/vaults", nil)
			r.Header.Set("Authorization", "Bearer "+token)
			f.handler.ServeHTTP(w, r)
			return w.Body.String()
		},
	}
	for name, c := range map[string]struct {
		node   lateNode
		listed bool
		waits  time.Duration
	}{
		"behind":     {lateNode{}, true, 0},
		"opening":    {lateNode{opening: time.Second}, true, time.Second},
		"copying":    {lateNode{opening: time.Hour}, false, 3 * time.Second},
		"leaderless": {lateNode{leaderless: true}, false, 3 * time.Second},
	} {
		for way, list := range lists {
			t.Run(name+"/"+way, func(t *testing.T) {
				inFakeTime(t, func(t *testing.T) {
					f := serveLate(t, c.node)
					got := list(f)
					if !strings.Contains(got, "main") || strings.Contains(got, "fresh") != c.listed {
						t.Errorf("expected main, and fresh only if %v: %s", c.listed, got)
					}
					if way == "HTTP" && strings.Contains(got, `"partial":true`) == c.listed {
						t.Errorf("expected the list to be partial exactly if it lacks fresh: %s", got)
					}
					if waited := time.Since(f.began).Round(time.Second); waited != c.waits {
						t.Errorf("the list took %v, expected %v", waited, c.waits)
					}
				})
			})
		}
	}
}

func serveLate(t *testing.T, n lateNode) *s3Front {
	store, err := local.Create(t.Context(), t.TempDir(), graven.CreateOptions{}, graven.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	if _, err := store.CreateVault(t.Context(), graven.CreateOptions{Vault: "fresh"}); err != nil {
		t.Fatal(err)
	}
	n.node = &node{Store: store}
	h, err := server.New(&n, server.Options{Token: token, Cluster: &n})
	if err != nil {
		t.Fatal(err)
	}
	return &s3Front{running: &running{handler: h, store: store}, t: t, began: time.Now()}
}
