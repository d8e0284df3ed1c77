package main

import (
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/local"
	"graven/internal/server"
	"graven/internal/testkit/forgetest"
)

// TestForgedAppendOnlyTable runs check and audit on a forged log for each kind of breach.
func TestForgedAppendOnlyTable(t *testing.T) {
	t.Parallel()
	for _, c := range forgetest.Vectors(t, "../..") {
		if c.Breach == "" || testing.Short() && c.Name != "change a row" {
			continue
		}
		t.Run(c.Name, func(t *testing.T) {
			dir, last := filepath.Join(t.TempDir(), "store"), len(c.Transactions)-1
			store, err := local.Create(t.Context(), dir, base.CreateOptions{}, base.Options{})
			if err != nil {
				t.Fatal(err)
			}
			v, err := store.Vault(t.Context(), "main")
			if err != nil {
				t.Fatal(err)
			}
			vkey := v.VKeys()[0]
			for i := 0; i < last && err == nil; i++ {
				_, err = v.Commit(t.Context(), forgetest.Tx(c.Transactions[i]))
			}
			if closed := store.Close(); err != nil || closed != nil {
				t.Fatal(err, closed)
			}
			forgetest.Forge(t, dir, c.Transactions[last])

			reports := func(token string, args ...string) {
				t.Helper()
				setEnv(t, "GRAVEN_TOKEN", token)
				if out, code := tryRun(t, dir, args...); code != 1 || !strings.Contains(out, c.Breach) {
					t.Errorf("graven %s exits with %d:\n%s", args[0], code, out)
				}
			}
			reports("", "check")
			if store, err = local.Open(t.Context(), dir, base.Options{}); err != nil {
				t.Fatal(err)
			}
			defer store.Close()
			token := server.NewToken()
			handler, err := server.New(store, server.Options{Token: token})
			if err != nil {
				t.Fatal(err)
			}
			web := httptest.NewServer(handler)
			defer web.Close()
			reports(token, "audit", web.URL, "--dir", t.TempDir(), "--vkey", vkey, "--once")
		})
	}
}
