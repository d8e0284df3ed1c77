package client_test

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"graven/internal/client"
	"graven/internal/copy/transport"
	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/local"
	"graven/internal/util/cleartext"
)

func TestTheDefaultStateRefusesAnOlderCopyAtAnyAddress(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	for _, name := range []string{"live", "namesake"} {
		s, err := local.Create(t.Context(), in(name), base.CreateOptions{Origin: "ledger.example/main"}, base.Options{})
		must(err)
		must(s.Close())
	}
	must(errors.Join(os.CopyFS(in("older"), os.DirFS(in("live"))), os.Chmod(in("older/vaults/main/meta/keys/priv/log.skey"), 0o600)))
	live, key := serve(t, in("live"))
	older, _ := serve(t, in("older"))
	namesake, otherKey := serve(t, in("namesake"))
	open := func(url, key, state string) *client.Client {
		c, err := client.New(client.Options{URL: url, Vault: "main", VKey: key, Token: token, State: state, Patience: time.Second})
		must(err)
		return c
	}
	for _, byURL := range []bool{false, true} {
		home, state := t.TempDir(), ""
		t.Setenv("XDG_STATE_HOME", home)
		if byURL { // as the clients of 0.5.0 save them, with an older one that sorts first and one that sorts last
			for _, url := range []string{"a", "m", "z"} {
				state = filepath.Join(home, "graven", url, "main", "checkpoint")
				must(os.MkdirAll(filepath.Dir(state), 0o700))
				must(open(older, key, state).Update(t.Context()))
			}
			state = filepath.Join(home, "graven", "m", "main", "checkpoint")
		}
		mustCommit(t, open(live, key, state), put("permit", "revoked"))
		if _, err := open(older, key, "").Get(t.Context(), []byte("permit"), record.Moment{}); !errors.Is(err, client.ErrLie) {
			t.Errorf("saved by URL: %v; the older copy gives %v", byURL, err)
		}
		must(open(older, key, client.NoState).Update(t.Context()))
		must(open(namesake, otherKey, "").Update(t.Context()))
	}
}

func TestTheDefaultStateInheritsACheckpointAcrossAChangeOfKey(t *testing.T) {
	dir, home := filepath.Join(t.TempDir(), "store"), t.TempDir()
	t.Setenv("XDG_STATE_HOME", home)
	s, err := local.Create(t.Context(), dir, base.CreateOptions{}, base.Options{})
	if err != nil {
		t.Fatal(err)
	}
	v, err := s.Vault(t.Context(), "main")
	if err != nil {
		t.Fatal(err)
	}
	oldKey := v.VKeys()[0]
	_, err = v.Rotate(t.Context())
	byURL := filepath.Join(home, "graven", "url", "main", "checkpoint")
	if err := errors.Join(err, s.Close(), os.MkdirAll(filepath.Dir(byURL), 0o700)); err != nil {
		t.Fatal(err)
	}
	url, newKey := serve(t, dir)
	size := mustCommit(t, dial(t, url, oldKey, byURL), put("a", "1")).Checkpoint.Size
	for _, key := range []string{oldKey, newKey} {
		c, err := client.New(client.Options{URL: url, Vault: "main", VKey: key})
		if err != nil {
			t.Fatal(err)
		}
		if head, _ := c.Checkpoint(); head.Size != size || c.VKey() != newKey {
			t.Errorf("a client with %s starts at size %d of %d, under %s", key, head.Size, size, c.VKey())
		}
	}
}

// unsent counts requests, and sends none.
type unsent int

func (n *unsent) RoundTrip(*http.Request) (*http.Response, error) {
	*n++
	return nil, errors.New("not sent")
}

func TestATokenIsNotSentToAnotherMachineWithoutTLS(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		url, token string
		refused    bool
	}{
		{"http://ledger.invalid", token, true},
		{"http://ann:secret@ledger.invalid", "", true},
		{"http://ledger.invalid", "", false},
		{"https://ledger.invalid", token, false},
		{"http://localhost", token, false},
	} {
		var sent unsent
		_, err := client.Call(t.Context(), client.Options{URL: c.url, Token: c.token, HTTP: &http.Client{Transport: &sent}}, http.MethodGet, "/", nil)
		if errors.Is(err, cleartext.ErrRefused) != c.refused || (sent == 0) != c.refused {
			t.Errorf("%+v: %d requests, %v", c, sent, err)
		}
	}
	var sent unsent
	_, err := (&transport.Remote{URL: "http://ledger.invalid", Vault: "main", Token: token, Transport: &sent}).Position(t.Context())
	if !errors.Is(err, cleartext.ErrRefused) || sent != 0 {
		t.Errorf("a sync: %d requests, %v", sent, err)
	}
}
