package e2e_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"graven"
	"graven/internal/fsx"
	"graven/record"
)

// View.Raised reads only changed keys, and Store.OldestRelease reads all. Both must agree with a model.
func TestRaisesMatchTheOldestRelease(t *testing.T) {
	writes := []struct {
		space             byte
		key, value, needs string
	}{
		{record.SpaceUser, "events/app", "", "0.1.0"},
		{record.SpaceUser, "/catalog", `{"v":3}`, "0.1.0"},
		{record.SpaceSQL, "/catalog", `{"v":1}`, "0.1.0"},
		{record.SpaceSQL, "/catalog", `{"v":2}`, "0.2.0"},
		{record.SpaceSQL, "/catalog", `{"v":3}`, "0.3.0"},
		{record.SpaceSQL, "/catalog", `{"v":4}`, "0.5.0"},
		{record.SpaceSQL, "/catalogue", `{"v":3}`, "0.1.0"},
		{record.SpaceSQL, "/table 't ", `{"name":"postgresRegexps"}`, "0.1.0"},
		{record.SpaceSQL, "/table 't ", `{"options":["fillfactor=90"]}`, "0.2.0"},
		{record.SpaceSQL, "/table 'u ", `{"indexes":[{"postgresRegexps":true}]}`, "0.3.0"},
		{record.SpaceSystem, "grant/token:1", `{"actor":"governance","roles":["read"]}`, "0.1.0"},
		{record.SpaceSystem, "grant/token:1", `{"actor":"a","roles":["governance"]}`, "0.2.0"},
		{record.SpaceSystem, "events/web", "", "0.3.0"},
	}
	s, err := graven.Create(t.Context(), graven.Host{Disk: fsx.NewMem(), Now: time.Now, Rand: rand.NewChaCha8([32]byte{}), Owner: "a test"}, graven.CreateOptions{Vault: "main"}, graven.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	v, err := s.Vault(t.Context(), "main")
	if err != nil {
		t.Fatal(err)
	}
	random, live, was, raises := rand.New(rand.NewPCG(1, 2)), map[string]string{}, "0.1.0", 0
	for step := range 400 {
		w, tx, before := writes[random.IntN(len(writes))], &graven.Tx{}, v.View()
		tx.In(w.space)
		if key := string(w.space) + w.key; live[key] != "" && random.IntN(4) > 0 {
			tx.Delete([]byte(w.key), graven.DeleteOptions{})
			delete(live, key)
		} else {
			tx.Put([]byte(w.key), graven.Bytes([]byte(w.value)), graven.PutOptions{})
			live[key] = w.needs
		}
		if _, err := v.Commit(t.Context(), tx); err != nil {
			t.Fatal(err)
		}
		want := "0.1.0"
		for _, needs := range live {
			want = max(want, needs)
		}
		if got, err := s.OldestRelease(t.Context()); err != nil || got.Release != want {
			t.Fatalf("step %d: %+v, expected %s: %v", step, got, want, err)
		}
		switch notice := v.View().Raised(before); {
		case want > was && strings.Contains(notice, "is now "+want):
			raises++
		case want > was || notice != "":
			t.Fatalf("step %d: from %s to %s, the notice is %q", step, was, want, notice)
		}
		was = want
	}
	if raises < 5 {
		t.Errorf("only %d writes raised the release", raises)
	}
}
