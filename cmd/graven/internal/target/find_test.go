package target

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"connectrpc.com/connect"

	"graven/cmd/graven/internal/cli"
	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/local"
	"graven/internal/server"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
)

func TestFindThroughAServer(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("XDG_STATE_HOME", filepath.Join(dir, "state"))
	store, err := local.Create(t.Context(), filepath.Join(dir, "store"), base.CreateOptions{}, base.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	v, err := store.Vault(t.Context(), "main")
	if err != nil {
		t.Fatal(err)
	}
	for i := range 20 { // enough hits for them to be fetched together, and a wide transaction
		tx := &vault.Tx{}
		for k := range max(1, 1000*(i-18)) {
			tx.Put(fmt.Appendf(nil, "k/%d/%d", i, k), vault.Bytes(fmt.Append(nil, k%500)), vault.PutOptions{})
		}
		if _, err := v.Commit(t.Context(), tx); err != nil {
			t.Fatal(err)
		}
	}
	token := server.NewToken()
	t.Setenv("GRAVEN_TOKEN", token)
	honest, err := server.New(store, server.Options{Token: token})
	if err != nil {
		t.Fatal(err)
	}
	var answer atomic.Pointer[[]*ledgerpb.FindResponse] // nil: the real server answers
	var follows atomic.Int32
	mock := connect.NewServerStreamHandler(ledgerpbconnect.LedgerServiceFindProcedure,
		func(_ context.Context, _ *connect.Request[ledgerpb.FindRequest], stream *connect.ServerStream[ledgerpb.FindResponse]) (err error) {
			for _, m := range *answer.Load() {
				err = errors.Join(err, stream.Send(m))
			}
			return err
		})
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/Follow") {
			follows.Add(1)
		}
		if strings.HasSuffix(r.URL.Path, "/Find") && answer.Load() != nil {
			mock.ServeHTTP(w, r)
		} else {
			honest.ServeHTTP(w, r)
		}
	}))
	defer s.Close()
	a := &cli.App{Out: io.Discard, Err: io.Discard, Conf: cli.Config{Server: s.URL, Vault: "main", LogKey: v.VKeys()[0]}}
	r, err := Dial(t.Context(), a)
	if err != nil {
		t.Fatal(err)
	}
	find := func(w View, scan bool, value string) (out string, err error) {
		f := FinderOf(w, scan)
		for h, err := range f.Find(t.Context(), record.IDOf([]byte(value)), 0) {
			if err != nil {
				return out, err
			}
			out += fmt.Sprintf("%d.%d %s, ", h.Seq, h.Number, h.Op.Key)
		}
		encrypted, err1 := f.EncryptedValues(t.Context())
		largest, err2 := f.LargestValue(t.Context())
		return out + fmt.Sprint(encrypted, largest), errors.Join(err1, err2)
	}
	const wanted = "40.7 k/19/7, 40.507 k/19/507, 0 3"
	if got, err := find(r.View(), false, "7"); got != wanted || err != nil || follows.Load() > 0 {
		t.Errorf("got %q, %v, after %d reads of the log; expected %q", got, err, follows.Load(), wanted)
	}
	for _, value := range []string{"0", "7", "absent"} {
		want, _ := find(Stored{Vault: v, App: a}.View(), true, value)
		for _, w := range []View{Stored{Vault: v, App: a}.View(), r.View()} {
			if got, err := find(w, false, value); got != want || err != nil {
				t.Errorf("%T: got %q, %v; expected %q", w, got, err, want)
			}
		}
	}
	summary := &ledgerpb.FindResponse{Summary: &ledgerpb.FindSummary{Size: v.View().Size()}}
	for name, c := range map[string]struct {
		answer []*ledgerpb.FindResponse
		scan   bool
		err    error
	}{
		"release 0.1.0":         {answer: []*ledgerpb.FindResponse{{Seq: 40}}},
		"a node that is behind": {answer: []*ledgerpb.FindResponse{{Summary: &ledgerpb.FindSummary{Size: 10}}}},
		"an omission, scanned":  {answer: []*ledgerpb.FindResponse{summary}, scan: true},
		"another transaction":   {answer: []*ledgerpb.FindResponse{summary, {Seq: 2}}, err: client.ErrLie},
		"a commit line":         {answer: []*ledgerpb.FindResponse{summary, {Seq: 3}}, err: client.ErrLie},
		"out of order":          {answer: []*ledgerpb.FindResponse{summary, {Seq: 40}, {Seq: 2}}, err: client.ErrLie},
	} {
		answer.Store(&c.answer)
		if got, err := find(r.View(), c.scan, "7"); !errors.Is(err, c.err) || err == nil && got != wanted {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}
