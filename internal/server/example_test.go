package server_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"os"

	"connectrpc.com/connect"

	"graven/internal/engine/base"
	"graven/internal/format/proof"
	"graven/internal/local"
	"graven/internal/server"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
)

// A program writes through a server, reads back, and verifies the answer with the log's key.
func Example() {
	dir, err := os.MkdirTemp("", "example-")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	ctx := context.Background()
	store, err := local.Create(ctx, dir, base.CreateOptions{}, base.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()
	token := server.NewToken()
	handler, err := server.New(store, server.Options{Token: token})
	if err != nil {
		log.Fatal(err)
	}
	s := httptest.NewServer(handler)
	defer s.Close()

	showToken := connect.UnaryInterceptorFunc(func(next connect.UnaryFunc) connect.UnaryFunc {
		return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
			r.Header().Set("Authorization", "Bearer "+token)
			return next(ctx, r)
		}
	})
	client := ledgerpbconnect.NewLedgerServiceClient(http.DefaultClient, s.URL, connect.WithInterceptors(showToken))
	_, err = client.Commit(ctx, connect.NewRequest(&ledgerpb.CommitRequest{
		Vault: "main", Id: "order-7",
		Ops: []*ledgerpb.Op{{Op: &ledgerpb.Op_Put{Put: &ledgerpb.Put{Key: "order/7", Value: &ledgerpb.Put_Text{Text: "3 apples"}}}}},
	}))
	if err != nil {
		log.Fatal(err)
	}
	got, err := client.Get(ctx, connect.NewRequest(&ledgerpb.GetRequest{Vault: "main", Key: "order/7", Prove: true}))
	if err != nil {
		log.Fatal(err)
	}

	vault, err := store.Vault(ctx, "main")
	if err != nil {
		log.Fatal(err)
	}
	verifier, err := proof.NewVerifier(vault.VKeys()[0]) // a client has the key from elsewhere
	if err != nil {
		log.Fatal(err)
	}
	result, err := verifier.Verify([]byte(got.Msg.Proof))
	if err == nil {
		err = result.CheckSubject("order/7")
	}
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s, proven: %s\n", got.Msg.Value, result.Subject())
	// Output: 3 apples, proven: order/7
}
