package pages

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"graven/internal/client"
	"graven/internal/engine/prove"
	"graven/internal/engine/vault"
	"graven/internal/format/errvalue"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
	"graven/internal/wire/paging"
)

func versions(ctx context.Context, c *client.Client, key string, o client.VersionsOptions) (list []client.KeyVersion, _ error) {
	for v, err := range c.Versions(ctx, []byte(key), o) {
		if err != nil {
			return list, err
		}
		list = append(list, v)
	}
	return list, nil
}

// randomWrites puts and deletes the keys a and b, sometimes in a wide transaction.
func randomWrites(random *rand.Rand, count int) (txs []*vault.Tx) {
	for i := range count {
		tx, key := &vault.Tx{}, []byte{"aaab"[random.IntN(4)]}
		if random.IntN(30) == 0 {
			for j := range 60 {
				tx.Put(fmt.Appendf(nil, "other/%d", j), vault.Bytes(nil), vault.PutOptions{})
			}
		}
		if random.IntN(5) == 0 {
			tx.Delete(key, vault.DeleteOptions{AllowAbsent: true})
		} else {
			tx.Put(key, vault.Bytes(fmt.Append(nil, i)), vault.PutOptions{})
		}
		txs = append(txs, tx)
	}
	return txs
}

func TestPagesEqualTheWholeHistory(t *testing.T) {
	f, random := newFixture(t), rand.New(rand.NewPCG(1, 1))
	commitAll(t.Context(), f.vault, randomWrites(random, 180)) // a has more than the first page
	c, w := f.dial(f.vault), f.vault.View()
	for round := range 24 {
		key := []string{"a", "a", "b", "never"}[round%4]
		o := client.VersionsOptions{Values: true}
		if round >= 8 {
			o.At.At = random.Uint64N(w.Size())
			o.Limit = random.Uint64N(20)
		}
		if round%5 == 4 && o.At.At > 1 {
			o.At = record.Moment{Time: must(must(w.At(o.At.At)).Time())}
		}
		whole := must(c.Prove(t.Context(), "history:"+record.FormatSubjectAt(record.SpaceUser, []byte(key), o.At), client.ProveOptions{Values: true}))
		expected := whole.Claim().(proof.History).Versions
		if o.Limit > 0 {
			expected = expected[:min(len(expected), int(o.Limit))]
		}
		f.old.Store(round%8 >= 4)
		actual, err := versions(t.Context(), c, key, o)
		if len(actual) != len(expected) || (err != nil || len(expected) == 0) && !errors.Is(err, errvalue.ErrNotFound) {
			t.Fatalf("%s, %+v: %d versions, expected %d: %v", key, o, len(actual), len(expected), err)
		}
		for i, v := range actual {
			if !reflect.DeepEqual(v.Version, expected[i]) || !bytes.Equal(v.Content, whole.Values[v.Value]) {
				t.Fatalf("%s, %+v: got %+v, expected %+v", key, o, v, expected[i])
			}
			if !f.old.Load() && !bytes.Equal(v.Record, must(w.Record(v.Seq))) {
				t.Fatalf("version %d came with the record %s", v.N, v.Record)
			}
		}
	}
}

func TestNewestVersionsCostTheSameAtAnyAge(t *testing.T) {
	f := newFixture(t)
	must(retentionadmin.New(f.vault).SetClass(t.Context(), retention.Class{Name: "unused", Mode: retention.Compliance}, retention.Change{}))
	var costs []int64
	for _, more := range []int{60, 540} {
		f.putVersions("hot", more)
		c := f.dial(f.vault)
		requests, bytes := f.cost(func() {
			proven := must(versions(t.Context(), c, "hot", client.VersionsOptions{Limit: 3}))
			kept := must(c.Retention().ShowPage(t.Context(), []byte("hot"), 0, 3))
			if len(proven) != 3 || len(kept) != 3 || kept[2].Seq != proven[2].Seq {
				t.Fatalf("got %+v and %+v, expected the same 3 versions", proven, kept)
			}
		})
		if costs = append(costs, bytes); requests != 2 {
			t.Errorf("%d requests, expected 2", requests)
		}
	}
	if costs[1] > 2*costs[0] {
		t.Errorf("the answers grew from %d to %d bytes", costs[0], costs[1])
	}
}

func TestRetentionPagesEqualTheWholeAnswer(t *testing.T) {
	f, random := newFixture(t), rand.New(rand.NewPCG(2, 2))
	must(retentionadmin.New(f.vault).SetClass(t.Context(), retention.Class{Name: "unused", Mode: retention.Compliance}, retention.Change{}))
	commitAll(t.Context(), f.vault, randomWrites(random, 40))
	f.putVersions("long", paging.MaxVersions+1)
	c := f.dial(f.vault)
	refused := 0
	for round := range 40 {
		key, before, limit := []byte("a"), random.Uint64N(60), random.Uint64N(8)
		if round < 2 {
			key, before, limit = []byte("long"), 0, 0
		}
		var actual, expected []uint64
		for _, v := range must(retentionadmin.New(f.vault).Show(t.Context(), key)) {
			if (before == 0 || v.Seq < before) && (limit == 0 || len(expected) < int(limit)) {
				expected = append(expected, v.Seq)
			}
		}
		f.old.Store(round%2 == 1)
		page, err := c.Retention().ShowPage(t.Context(), key, before, limit)
		if f.old.Load() && errors.Is(err, errors.ErrUnsupported) && strings.Contains(err.Error(), "upgrade it to 0.5.0 or later") {
			refused++
			continue
		}
		for _, v := range must(page, err) {
			actual = append(actual, v.Seq)
		}
		if !slices.Equal(actual, expected) {
			t.Fatalf("%s before %d, limit %d: got %v, expected %v", key, before, limit, actual, expected)
		}
	}
	if refused == 0 {
		t.Error("a server that ignores Graven-Before was never refused")
	}
}

// editing passes Prove on to a real server, and edits the answer.
type editing struct {
	ledgerpbconnect.UnimplementedLedgerServiceHandler
	real ledgerpbconnect.LedgerServiceClient
	edit func(*ledgerpb.ProveResponse)
}

func (e editing) ProveConsistency(ctx context.Context, r *connect.Request[ledgerpb.ProveConsistencyRequest]) (*connect.Response[ledgerpb.ProveConsistencyResponse], error) {
	q := connect.NewRequest(r.Msg)
	q.Header().Set("Authorization", "Bearer "+token)
	return connect.NewResponse(must(e.real.ProveConsistency(ctx, q)).Msg), nil
}

func (e editing) Prove(ctx context.Context, r *connect.Request[ledgerpb.ProveRequest]) (*connect.Response[ledgerpb.ProveResponse], error) {
	q := connect.NewRequest(r.Msg)
	q.Header().Set("Authorization", "Bearer "+token)
	q.Header().Set(paging.LimitHeader, r.Header().Get(paging.LimitHeader))
	answer := must(e.real.Prove(ctx, q)).Msg
	e.edit(answer)
	return connect.NewResponse(answer), nil
}

func TestEditedPagesAreRefused(t *testing.T) {
	f := newFixture(t)
	var seqs []uint64
	for i := range 4 {
		tx := put("a", fmt.Sprint(i))
		tx.Put([]byte("b"), vault.Bytes(fmt.Append(nil, i)), vault.PutOptions{})
		seqs = append(seqs, must(f.vault.Commit(t.Context(), tx)).Seq)
	}
	earlier := f.vault.View()
	must(f.vault.Commit(t.Context(), put("c", "")))
	w := f.vault.View()
	for what, edit := range map[string]func(a *ledgerpb.ProveResponse){
		"":                      func(a *ledgerpb.ProveResponse) { a.Versions = a.Versions[:1] }, // short pages are honest
		"no version":            func(a *ledgerpb.ProveResponse) { a.Versions = nil },
		"without the newest":    func(a *ledgerpb.ProveResponse) { a.Versions = a.Versions[1:] },
		"a gap":                 func(a *ledgerpb.ProveResponse) { a.Versions = slices.Delete(a.Versions, 1, 2) },
		"another order":         func(a *ledgerpb.ProveResponse) { slices.Reverse(a.Versions[1:]) },
		"version 1 twice":       func(a *ledgerpb.ProveResponse) { a.Versions = append(a.Versions, a.Versions[3]) },
		"another key's version": func(a *ledgerpb.ProveResponse) { a.Versions[1] = string(must(prove.Op(w, seqs[2], 1))) },
		"a record for an op":    func(a *ledgerpb.ProveResponse) { a.Versions[1] = string(must(prove.Record(w, seqs[2]))) },
		"another checkpoint":    func(a *ledgerpb.ProveResponse) { a.Versions[1] = string(must(prove.Op(earlier, seqs[2], 0))) },
		"an earlier page": func(a *ledgerpb.ProveResponse) {
			a.Proof = string(must(prove.Key(must(w.At(seqs[2])), []byte("a"))))
			a.Versions = a.Versions[1:]
		},
	} {
		_, handler := ledgerpbconnect.NewLedgerServiceHandler(editing{real: ledgerpbconnect.NewLedgerServiceClient(http.DefaultClient, f.url), edit: edit})
		s := httptest.NewServer(handler)
		list, err := versions(t.Context(), f.dialAt(s.URL, f.vault, token), "a", client.VersionsOptions{})
		s.Close()
		if what == "" && (err != nil || len(list) != 4) {
			t.Errorf("pages of one version gave %d versions: %v", len(list), err)
		}
		if what != "" && (!errors.Is(err, client.ErrLie) || len(list) > 0) {
			t.Errorf("%s: got %d versions and %v, expected none and a lie", what, len(list), err)
		}
	}
}
