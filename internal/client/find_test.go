package client_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"connectrpc.com/connect"

	"graven/internal/client"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/server"
	"graven/internal/wire/ledgerpb"
)

// found lists the hits of a value, also those before an error.
func found(ctx context.Context, c *client.Client, value string, o client.FindOptions) (text string, err error) {
	for h, err := range c.Find(ctx, record.IDOf([]byte(value)), o) {
		if err != nil {
			return text, err
		}
		text += fmt.Sprintf("%d.%d %s, ", h.Seq, h.Number, h.Op.Key)
	}
	return text, nil
}

func TestFind(t *testing.T) {
	var proofs atomic.Int32
	s := serveStreams(t, server.Options{}, inFront{"Prove": func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		proofs.Add(1)
		next.ServeHTTP(w, r)
	}})
	writer, reader := s.dial(t, client.Options{}), s.dial(t, client.Options{})
	want := map[string]string{"absent": ""}
	seq := mustCommit(t, writer, wideTx(100).Put([]byte("a"), client.Bytes([]byte("rare")), client.PutOptions{}).Append(client.Bytes([]byte("rare")), "")).Seq
	want["rare"] = fmt.Sprintf("%d.100 a, %[1]d.101 , ", seq)
	for range 20 {
		want["often"] += fmt.Sprintf("%d.0 b, ", mustCommit(t, writer, put("b", "often")).Seq)
	}
	for value, hits := range want {
		proofs.Store(0)
		if got, err := found(t.Context(), reader, value, client.FindOptions{}); got != hits || err != nil || proofs.Load() > 1 {
			t.Errorf("%s: got %q, %v with %d proofs; expected %q with at most 1", value, got, err, proofs.Load(), hits)
		}
	}
}

func TestFindEncryptedValues(t *testing.T) {
	s := serveRetention(t)
	write := func(key, value, subject string) string {
		return fmt.Sprintf("%d.0 %s, ", mustCommit(t, s.c, s.tx(s.c, key, strings.NewReader(value), len(value), subject)).Seq, key)
	}
	erased, _, kept := write("a", "secret", "ann"), write("b", "public", "bob"), write("c", "secret", "bob")
	expect := func(size uint64, want string) {
		t.Helper()
		if got, err := found(t.Context(), s.c, "secret", client.FindOptions{Size: size}); got != want || err != nil {
			t.Errorf("with size %d: got %q, %v; expected %q", size, got, err, want)
		}
	}
	expect(0, "")
	expect(6, erased+kept)
	_, err := s.c.Retention().Shred(t.Context(), retention.ShredRequest{DataSubject: "ann", Change: retention.Change{Reason: "a request"}})
	s.Must(err)
	expect(6, kept)
}

func TestLiesAboutFind(t *testing.T) {
	s := newScene(t)
	url := s.open()
	first := mustCommit(t, s.honest, put("x", "sought")).Seq
	second := mustCommit(t, s.honest, wideTx(100).Append(client.Bytes([]byte("sought")), "")).Seq
	ask := func(ctx context.Context, c verifying) (string, error) {
		return found(ctx, c.(*client.Client), "sought", client.FindOptions{Size: 6})
	}
	rename := func(seqs map[uint64]uint64) func(q, a any) {
		return on(func(_ *ledgerpb.FindRequest, m *ledgerpb.FindResponse) { m.Seq = cmp.Or(seqs[m.Seq], m.Seq) })
	}
	summary := func(to *ledgerpb.FindSummary) func(q, a any) {
		return on(func(_ *ledgerpb.FindRequest, m *ledgerpb.FindResponse) { m.Summary = to })
	}
	for _, lie := range []lie{
		{what: "a transaction without the value", after: rename(map[uint64]uint64{first: s.wide})},
		{what: "a commit line", after: rename(map[uint64]uint64{second: first + 1})},
		{what: "hits out of order", after: rename(map[uint64]uint64{first: second, second: first})},
		{what: "a search of fewer records", untold: true, after: summary(&ledgerpb.FindSummary{Size: first})},
		{what: "no summary", untold: true, after: summary(nil)},
		{what: "no such vault", alone: func(w http.ResponseWriter, r *http.Request) bool {
			if !strings.HasSuffix(r.URL.Path, "/Find") {
				return false
			}
			return connect.NewErrorWriter().Write(w, r, connect.NewError(connect.CodeNotFound, errors.New("no such vault"))) == nil
		}},
		{what: "the proof of another record", before: func(q any) {
			if q, is := q.(*ledgerpb.ProveRequest); is {
				q.Subject = fmt.Sprint("record:", first)
			}
		}},
		{what: "a record that is said not to exist yet", before: func(q any) {
			if q, is := q.(*ledgerpb.ProveRequest); is {
				q.Subject = "record:999999"
			}
		}},
	} {
		lie.ask = ask
		t.Run(lie.what, func(t *testing.T) { s.try(t, url, &lie, dialGo) })
	}
}
