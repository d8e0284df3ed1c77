package client_test

import (
	"errors"
	"io"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"graven/client"
	"graven/internal/engine/base"
	"graven/internal/local"
	"graven/internal/server"
)

func TestAWatchedChangeHasItsValueAndItsClaimedActor(t *testing.T) {
	const token = "a-token-of-the-tests"
	ctx := t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	store, err := local.Create(ctx, filepath.Join(t.TempDir(), "store"), base.CreateOptions{}, base.Options{})
	must(err)
	defer store.Close()
	v, err := store.Vault(ctx, "main")
	must(err)
	h, err := server.New(store, server.Options{Token: token})
	must(err)
	s := httptest.NewServer(h)
	defer s.Close()
	c, err := client.New(client.Options{URL: s.URL, Vault: "main", VKey: v.VKeys()[0], Token: token, State: client.NoState})
	must(err)
	commit := func(name, reason string) error {
		_, err := c.Commit(ctx, (&client.Tx{ClaimedActor: name, Reason: reason}).Put([]byte("b/1"), client.Bytes([]byte(name)), client.PutOptions{}))
		return err
	}
	for _, name := range []string{" ", "a\nb", strings.Repeat("a", 257)} {
		if err := commit(name, ""); !errors.Is(err, client.ErrInvalid) || !strings.Contains(err.Error(), "claimed actor") {
			t.Errorf("the claimed actor %q: %v", name, err)
		}
	}
	names, reasons := []string{strings.Repeat("a", 256), "bob"}, []string{"", "typo"}
	must(errors.Join(commit(names[0], reasons[0]), commit(names[1], reasons[1])))
	for change, err := range c.Watch(ctx, []byte("b/"), client.WatchOptions{}) {
		must(err)
		value, err := io.ReadAll(c.Value(ctx, change.Key, change.Version))
		must(err)
		by, err := c.Authorship(ctx, change.Seq)
		must(err)
		if i := change.N - 1; string(value) != names[i] || by.Actor != "admin" || by.ClaimedActor != names[i] || by.Reason != reasons[i] {
			t.Errorf("version %d is %q, by %+v", change.N, value, by)
		}
		if change.N == 2 {
			break
		}
	}
}
