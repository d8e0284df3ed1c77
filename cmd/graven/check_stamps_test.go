package main

import (
	"errors"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/proof/tsa/tsatest"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
	"graven/internal/format/stampkeys"
	"graven/internal/local"
	"graven/internal/oversight/timestamps"
	"graven/internal/testkit/forgetest"
)

func TestCheckVerifiesTimeStamps(t *testing.T) {
	t.Parallel()
	dir, ctx, authority := filepath.Join(t.TempDir(), "store"), t.Context(), tsatest.New(time.Now)
	site := httptest.NewServer(authority)
	defer site.Close()
	store, err := local.Create(ctx, dir, base.CreateOptions{}, base.Options{})
	if err != nil {
		t.Fatal(err)
	}
	v, err := store.Vault(ctx, "main")
	if err != nil {
		t.Fatal(err)
	}
	stamper := timestamps.New(v, timestamps.Options{})
	_, set := stamper.Set(ctx, stamping.Settings{Authorities: []stamping.Authority{{URL: site.URL, Roots: [][]byte{authority.Root.Raw}}}}, retention.Change{})
	_, renewed := stamper.Renew(ctx, stamping.RenewRequest{Hash: stamping.SHA512}, nil)
	if err := errors.Join(set, renewed, store.Close()); err != nil {
		t.Fatal(err)
	}
	prints := func(code int, text string, args ...string) {
		t.Helper()
		if out, got := tryRun(t, dir, args...); got != code || !strings.Contains(out, text) {
			t.Errorf("graven %s exits with %d, want %d and %q:\n%s", args, got, code, text, out)
		}
	}
	prints(0, "time stamps: 2 verified", "check")

	future := stampkeys.Stamp(2, time.Now().AddDate(50, 0, 0))
	forgetest.ForgeIn(t, dir, forgetest.Forgery{Space: record.SpaceSystem, Writes: []forgetest.Write{{Key: stampkeys.Head, Value: &future}}})
	prints(1, `time stamps: the key "timestamp/head" of the system space: it does not name the newest stamp`, "check")
	prints(1, `"ok":false`, "check", "--quick", "-o", "json")
	prints(0, "ok: ", "rebuild")
}
