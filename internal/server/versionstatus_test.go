package server_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/retentiontest"
)

func TestSearchByStatus(t *testing.T) {
	r, f := startRetaining(t)
	const day = 24 * time.Hour
	erase := func(subject string) {
		_, err := retentionadmin.New(f.Vault).Shred(t.Context(), retention.ShredRequest{DataSubject: subject})
		f.Must(err)
	}
	f.Class("month", "30d", retention.Compliance, false)
	f.Class("forever", "unlimited", retention.Compliance, false)
	f.Put("ann", []byte("1"), "people", "ann")
	f.Put("bob", []byte("2"), "people", "bob")
	f.Put("old", []byte("3"), "month", "")
	erase("ann")
	f.Clock.Pass(40 * day)
	erase("bob")
	f.Put("bob", []byte("4"), "people", "bob")
	f.Put("new", []byte("5"), "month", "")
	f.Put("deed", []byte("6"), "forever", "")
	f.Put("older", []byte("7"), "", "")
	_, err := retentionadmin.New(f.Vault).PlaceHold(t.Context(), "case", retention.Scope{Kind: retention.OfKey, Value: "old"}, retentiontest.By)
	f.Must(err)

	in := func(d time.Duration) string { return f.Clock.Now().Add(d).UTC().Format(time.RFC3339) }
	for _, c := range []struct{ query, want string }{
		{"erased", "ann#1"},
		{"erased&history=true", "ann#1 bob#1"},
		{"erased&history=true&erasedFrom=" + in(-7*day), "bob#1"},
		{"held", "old#1"},
		{"held&matter=case", "old#1"},
		{"expired", "old#1"},
		{"locked", "deed#1 new#1"},
		{"locked&endsBefore=" + in(31*day), "new#1"},
		{"locked&endsBefore=" + in(29*day), ""},
	} {
		found, _ := r.searchAll(t, token, "limit=1&status="+c.query)
		versions := strings.Fields(found)
		for i := range versions {
			versions[i], _, _ = strings.Cut(versions[i], ":")
		}
		if got := strings.Join(versions, " "); got != c.want {
			t.Errorf("status=%s: got %q, expected %q", c.query, got, c.want)
		}
	}
	if _, text := r.do(t, "GET", "/versions/main?status=held&matter=cas", nil); !strings.Contains(string(text), `the legal hold \"cas\": not found`) {
		t.Errorf("a mistyped matter gives %s", text)
	}
}

func TestExplainerAgreesWithExplain(t *testing.T) {
	_, f := startRetaining(t)
	f.Class("month", "30d", retention.Compliance, false)
	for step, class := range []string{"month", "people", "main"} {
		tx := &vault.Tx{Class: class}
		for i := 0; i < 120; i += 3*step + 1 {
			tx.Put(fmt.Appendf(nil, "k/%03d", i), vault.Bytes([]byte("v")), vault.PutOptions{})
		}
		_, err := f.Vault.Commit(t.Context(), tx)
		f.Must(err)
	}
	_, err := retentionadmin.New(f.Vault).PlaceHold(t.Context(), "case", retention.Scope{Kind: retention.OfPrefix, Value: "k/01"}, retentiontest.By)
	f.Must(err)
	w := f.Vault.View()
	explain := retentionadmin.New(f.Vault).Explainer(w).Explain
	for i := range 120 {
		for e, err := range w.History(fmt.Appendf(nil, "k/%03d", i)) {
			f.Must(err)
			want, _, err := retentionadmin.New(f.Vault).Explain(w, e)
			f.Must(err)
			if got, _, err := explain(e); err != nil || !reflect.DeepEqual(got, want) {
				t.Fatalf("%s of record %d: got %+v, %v; expected %+v", e.Key, e.Seq, got, err, want)
			}
		}
	}
}
