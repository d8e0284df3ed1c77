package server_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"graven/internal/engine/vault"
	"graven/internal/server"
	"graven/internal/wire/ledgerpb"
)

// TestUnreadOps: the ops of a transaction are counted as long as nobody has read them.
func TestUnreadOps(t *testing.T) {
	r := start(t, server.Options{Memory: 64 << 20})
	r.handler.SetDownloadWait(time.Millisecond)
	tx := &vault.Tx{}
	for i := range 20_000 {
		tx.Put(fmt.Appendf(nil, "%0200d", i), vault.Bytes(nil), vault.PutOptions{})
	}
	receipt, err := r.vault.Commit(t.Context(), tx)
	if err != nil {
		t.Fatal(err)
	}
	codes := map[int]int{}
	for range 8 {
		q, err := http.NewRequestWithContext(t.Context(), "GET", fmt.Sprint(r.URL, "/records/main/", receipt.Seq), nil)
		if err != nil {
			t.Fatal(err)
		}
		q.Header.Set("Authorization", "Bearer "+token)
		a, err := h2.Do(q) // and is not read
		if err != nil {
			t.Fatal(err)
		}
		defer a.Body.Close()
		codes[a.StatusCode]++
	}
	if held := r.handler.Held(); codes[200] == 0 || codes[503] == 0 || held < 5<<20 || held > 16<<20 {
		t.Errorf("answers: %v, %d bytes are held", codes, held)
	}
}

// TestHeaders: what other clients write in their way means the same.
func TestHeaders(t *testing.T) {
	r := start(t, server.Options{})
	if a, text := r.do(t, "GET", "/log/main/checkpoint", nil, "Authorization", "bearer "+token); a.StatusCode != 200 {
		t.Errorf("bearer: %s: %s", a.Status, text)
	}
	for accept, want := range map[string]string{"gzip;q=0, identity": "", "br, gzip; q=0.000": "", "x-gzip-x": "", "br, GZIP;q=0.5": "gzip", "gzip": "gzip"} {
		if a, _ := r.do(t, "GET", "/log/main/tile/entries/000.p/2", nil, "Accept-Encoding", accept); a.Header.Get("Content-Encoding") != want {
			t.Errorf("%q: %q, wanted %q", accept, a.Header.Get("Content-Encoding"), want)
		}
	}
}

// TestOneView: the size of a vault is that of the checkpoint beside it, also while it grows.
func TestOneView(t *testing.T) {
	r := start(t, server.Options{})
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for ctx.Err() == nil {
			tx := &vault.Tx{}
			tx.Append(vault.Bytes(nil), "")
			_, _ = r.vault.Commit(ctx, tx) // one may be cut off at the end
		}
	}()
	for c := r.client(token); ctx.Err() == nil; {
		a, err := c.ListVaults(t.Context(), connect.NewRequest(&ledgerpb.ListVaultsRequest{}))
		if err != nil {
			t.Fatal(err)
		}
		if v := a.Msg.Vaults[0]; strings.Split(v.Checkpoint, "\n")[1] != fmt.Sprint(v.Size) {
			t.Fatalf("%d records, and the checkpoint %q", v.Size, v.Checkpoint)
		}
	}
	<-ended
}

// A type that no header can hold does not hide the value, and any other is answered as it was
// recorded.
func TestTypes(t *testing.T) {
	r := start(t, server.Options{})
	for recorded, want := range map[string]string{
		"":              "application/octet-stream",
		"a\x00b":        "application/octet-stream",
		"a\r\nX: y":     "application/octet-stream",
		"text/x; = odd": "text/x; = odd",
	} {
		tx := &vault.Tx{}
		tx.Put([]byte("a"), vault.Bytes([]byte("1")), vault.PutOptions{Type: recorded})
		if _, err := r.vault.Commit(t.Context(), tx); err != nil {
			t.Fatal(err)
		}
		a, body := r.do(t, "GET", "/values/main/a", nil)
		if got := a.Header.Get("Content-Type"); got != want || body != "1" {
			t.Errorf("%q was recorded: got %q with %q, want %q", recorded, got, body, want)
		}
	}
}
