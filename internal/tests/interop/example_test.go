package interop

import (
	"context"
	"os"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"graven/internal/wire/ledgerpb"
	"graven/interop/ledgergrpc"
)

func order(ctx context.Context, address, token string) ([]byte, error) {
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	ledger := ledgergrpc.NewLedgerServiceClient(conn)
	ctx = metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+token)
	put := &ledgerpb.Put{Key: "order/8", Value: &ledgerpb.Put_Text{Text: "5 pears"}}
	_, err = ledger.Commit(ctx, &ledgerpb.CommitRequest{Vault: "main", Id: "order-8", Ops: []*ledgerpb.Op{{Op: &ledgerpb.Op_Put{Put: put}}}})
	if err != nil {
		return nil, err // codes.Unavailable, codes.DeadlineExceeded: send it again, with its id
	}
	got, err := ledger.Get(ctx, &ledgerpb.GetRequest{Vault: "main", Key: "order/8"})
	return got.GetValue(), err
}

// TestExample: the example of docs/reference/http.md is the function above, and works.
func TestExample(t *testing.T) {
	value, err := order(t.Context(), strings.TrimPrefix(shared.url, "http://"), shared.token)
	if err != nil || string(value) != "5 pears" {
		t.Errorf("%q, %v", value, err)
	}
	page, err := os.ReadFile("../../../docs/reference/http.md")
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile("example_test.go")
	if err != nil {
		t.Fatal(err)
	}
	_, text, _ := strings.Cut(string(page), "\n```go\n")
	text, _, found := strings.Cut(text, "```\n")
	if !found || !strings.HasPrefix(text, "func order(") || !strings.Contains(string(source), text) {
		t.Errorf("docs/reference/http.md has another function:\n%s", text)
	}
}
