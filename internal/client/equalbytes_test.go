package client_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"graven/internal/client"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/server"
	"graven/internal/testkit/retentiontest"
)

// Small values that are moved or written again are in copies, which have disposals of their own.
func TestErasureIsAboutTheVersion(t *testing.T) {
	s, ctx, narrow := serveRetention(t), t.Context(), server.NewToken()
	_, err := server.Grant{Credential: server.TokenCredential(narrow), Actor: "clerk", Roles: []string{"read", "prove"}, Prefix: "p/"}.Put(ctx, s.Vault, retention.Change{})
	s.Must(err)
	_, err = retentionadmin.New(s.Vault).SetClass(ctx, retention.Class{Name: "inbox", Mode: retention.Governance, PruneAfter: retention.Period{Seconds: 1}}, retentiontest.By)
	s.Must(err)
	limited, err := client.New(client.Options{URL: s.url, Vault: "main", State: client.NoState, VKey: s.Vault.VKeys()[0], Token: narrow})
	s.Must(err)
	prune := func(key string) uint64 {
		found, err := s.c.Lookup(ctx, []byte(key), record.Moment{})
		s.Must(err)
		tx := &vault.Tx{}
		tx.Delete([]byte(key), vault.DeleteOptions{})
		_, err = s.Vault.Commit(ctx, tx)
		s.Must(err)
		s.Clock.Pass(time.Hour)
		r, err := disposal.RetentionOf(s.Vault).Dispose(ctx, retention.DisposeRequest{})
		if err != nil || len(r.Disposed) != 1 {
			t.Fatalf("pruning %s gives %+v, %v", key, r, err)
		}
		for _, c := range []*client.Client{s.c, limited} {
			_, err := c.Value(ctx, []byte(key), found.Version).Read(make([]byte, 1))
			if by, is := errors.AsType[*retention.ErasedError](err); !is || by.Seq != r.Disposed[0].Seq {
				t.Errorf("%s was erased by record %d, but a read gives %v", key, r.Disposed[0].Seq, err)
			}
		}
		return r.Disposed[0].Seq
	}
	value := plaintext(200 << 10)
	s.Put("p/0", value, "", "")
	s.Put("p/moved", plaintext(10), "inbox", "")
	s.Put("p/kept", plaintext(11), "inbox", "")
	s.Put("p/a", value, "inbox", "")
	before := s.Vault.View().Seq()
	first := prune("p/a")
	s.Put("p/a", value, "inbox", "")
	prune("p/a")
	last := prune("p/moved")
	for it, err := range s.c.List(ctx, record.RangeSubject{At: before}, client.ListOptions{Prefetch: true}) {
		s.Must(err)
		if string(it.Key) == "p/a" && it.Content != nil {
			t.Error("a list gives an erased version the bytes of another")
		}
	}
	for _, by := range []uint64{first, last} {
		s.answer(claimErased(fmt.Sprint(dated, `"seq":`, by), nil))
		if _, err := s.download(s.c, "p/kept"); !errors.Is(err, client.ErrNotDisposed) {
			t.Errorf("record %d as the disposal of a moved value gives %v", by, err)
		}
	}
}

func TestPruningSwitchesMovesOn(t *testing.T) {
	t.Parallel()
	s := newRetaining(t)
	_, err := s.c.Retention().SetClass(t.Context(), retention.Class{Name: "main", Mode: retention.Governance, PruneAfter: retention.Period{Seconds: 1}}, retention.Change{})
	s.Must(err)
	if policy, _ := s.Vault.Policy(); !slices.Contains(policy.Features, "prune/2") {
		t.Errorf("the features are %q", policy.Features)
	}
}
