package server_test

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"graven/internal/engine/vault"
	"graven/internal/server"
	"graven/internal/testkit/tally"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
)

// TestAnswersFitGRPC: what an answer holds without being asked for more fits into 4 MiB, the
// most that clients of gRPC take unless they are told otherwise.
func TestAnswersFitGRPC(t *testing.T) {
	tally.FromCI(t)
	r := start(t, server.Options{})
	c := ledgerpbconnect.NewLedgerServiceClient(http.DefaultClient, r.URL, connect.WithInterceptors(connect.UnaryInterceptorFunc(withToken)))
	for _, size := range []int{3 << 20, 3<<20 + 1, 4 << 20} {
		content, err := r.vault.Stage(t.Context(), bytes.NewReader(make([]byte, size)))
		if err != nil {
			t.Fatal(err)
		}
		tx := &vault.Tx{}
		tx.Put([]byte("k"), content, vault.PutOptions{})
		if _, err := r.vault.Commit(t.Context(), tx); err != nil {
			t.Fatal(err)
		}
		a, err := c.Get(t.Context(), connect.NewRequest(&ledgerpb.GetRequest{Vault: "main", Key: "k", Prove: true}))
		if err != nil || proto.Size(a.Msg) > 4<<20 || (len(a.Msg.Value) == size) != (size <= 3<<20) {
			t.Errorf("a value of %d bytes: an answer of %d: %v", size, proto.Size(a.Msg), err)
		}
	}
	var all sync.WaitGroup
	for i := range 1100 { // lines as long as they get
		all.Go(func() {
			tx := &vault.Tx{ID: fmt.Sprintf("%0128d", i)}
			for j := range 4 {
				tx.Put(fmt.Appendf(nil, "%04d/%d/%s", i, j, strings.Repeat("k", 860)), vault.Bytes(nil), vault.PutOptions{})
			}
			if _, err := r.vault.Commit(t.Context(), tx); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	a, err := c.ListRecords(t.Context(), connect.NewRequest(&ledgerpb.ListRecordsRequest{Vault: "main", From: 8}))
	if err != nil || proto.Size(a.Msg) > 4<<20 || proto.Size(a.Msg) < 3<<20 {
		t.Errorf("a page of records of %d bytes: %v", proto.Size(a.Msg), err)
	}
}
