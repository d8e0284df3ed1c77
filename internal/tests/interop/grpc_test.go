package interop

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/torchwood"
	"golang.org/x/mod/sumdb/tlog"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	_ "google.golang.org/grpc/health" // lets the client look by itself
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"graven/internal/engine/vault"
	"graven/internal/wire/ledgerpb"
	"graven/interop/ledgergrpc"
)

// connect makes a connection with the settings that grpc-go has by default, so that what it
// refuses by default shows.
func connect(t *testing.T, s *serving, o ...grpc.DialOption) *grpc.ClientConn {
	t.Helper()
	conn, err := grpc.NewClient(strings.TrimPrefix(s.url, "http://"), append(o, grpc.WithTransportCredentials(insecure.NewCredentials()))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func withToken(ctx context.Context, s *serving) context.Context {
	return metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+s.token)
}

func putOp(key, text string, c *ledgerpb.Condition) *ledgerpb.Op {
	return &ledgerpb.Op{Op: &ledgerpb.Op_Put{Put: &ledgerpb.Put{Key: key, Value: &ledgerpb.Put_Text{Text: text}, If: c}}}
}

var absent = &ledgerpb.Condition{Condition: &ledgerpb.Condition_Absent{Absent: true}}

// TestGRPC commits, reads and proves with grpc-go.
func TestGRPC(t *testing.T) {
	ctx := withToken(t.Context(), shared)
	c := ledgergrpc.NewLedgerServiceClient(connect(t, shared))
	request := &ledgerpb.CommitRequest{Vault: "main", Id: "grpc-1", Prove: true, Ops: []*ledgerpb.Op{putOp("grpc/a", "one", absent), putOp("grpc/b", "two", nil)}}
	receipt, err := c.Commit(ctx, request)
	if err != nil {
		t.Fatal(err)
	}
	if again, err := c.Commit(ctx, request); err != nil || !again.Replayed || again.Seq != receipt.Seq {
		t.Errorf("the same request again: %v, %v", again, err)
	}
	got, err := c.Get(ctx, &ledgerpb.GetRequest{Vault: "main", Key: "grpc/a"})
	if err != nil || string(got.Value) != "one" || got.Entry.Seq != receipt.Seq {
		t.Errorf("%v, %v", got, err)
	}
	listed, err := c.List(ctx, &ledgerpb.ListRequest{Vault: "main", Prefix: "grpc/", Limit: 10})
	if err != nil || len(listed.Entries) != 2 || listed.Entries[1].Key != "grpc/b" {
		t.Errorf("%v, %v", listed, err)
	}

	// The proof of a record is a C2SP tlog-proof, which another verifier takes too.
	records, err := c.ListRecords(ctx, &ledgerpb.ListRecordsRequest{Vault: "main", From: receipt.Seq, Limit: 1})
	if err != nil || len(records.Records) != 1 {
		t.Fatalf("%v, %v", records, err)
	}
	proved, err := c.Prove(ctx, &ledgerpb.ProveRequest{Vault: "main", Subject: fmt.Sprint("record:", receipt.Seq), Cosigned: true})
	if err != nil {
		t.Fatal(err)
	}
	leaf := tlog.RecordHash([]byte(records.Records[0]))
	if err := torchwood.VerifyProof(policy(t, shared), leaf, []byte(proved.Proof)); err != nil {
		t.Error(err)
	}
	leaf[0] ^= 1
	if err := torchwood.VerifyProof(policy(t, shared), leaf, []byte(proved.Proof)); err == nil {
		t.Error("the proof holds for another record")
	}
}

// TestGRPCErrors: the codes are those of gRPC, and the messages say what is wrong.
func TestGRPCErrors(t *testing.T) {
	ctx := withToken(t.Context(), shared)
	c := ledgergrpc.NewLedgerServiceClient(connect(t, shared))
	commit := func(ops ...*ledgerpb.Op) error {
		_, err := c.Commit(ctx, &ledgerpb.CommitRequest{Vault: "main", Ops: ops})
		return err
	}
	get := func(ctx context.Context, r *ledgerpb.GetRequest) error {
		_, err := c.Get(ctx, r)
		return err
	}
	if err := commit(putOp("errors", "v", nil)); err != nil {
		t.Fatal(err)
	}
	_, noRecord := c.Prove(ctx, &ledgerpb.ProveRequest{Vault: "main", Subject: "record:99999999"})
	_, noList := c.List(ctx, &ledgerpb.ListRequest{Vault: "none"})
	for i, e := range []struct {
		err  error
		code codes.Code
		says string
	}{
		{get(ctx, &ledgerpb.GetRequest{Vault: "main", Key: "no/such"}), codes.NotFound, "no/such"},
		{get(ctx, &ledgerpb.GetRequest{Vault: "main"}), codes.InvalidArgument, "expected a key"},
		{get(ctx, &ledgerpb.GetRequest{Vault: "main", Key: "errors", At: &ledgerpb.At{At: &ledgerpb.At_Seq{Seq: 99999999}}}), codes.OutOfRange, "future"},
		{get(t.Context(), &ledgerpb.GetRequest{Vault: "main", Key: "errors"}), codes.Unauthenticated, "token"},
		{commit(), codes.InvalidArgument, "ops"},
		{commit(putOp("errors/2", "v", nil), putOp("", "v", nil)), codes.InvalidArgument, "ops[1]"},
		{commit(putOp("errors", "w", absent)), codes.FailedPrecondition, "errors"},
		{noRecord, codes.NotFound, "99999999"},
		{noList, codes.NotFound, "none"},
		{connect(t, shared).Invoke(ctx, "/graven.v1.LedgerService/NoSuch", &ledgerpb.GetRequest{}, &ledgerpb.GetResponse{}), codes.Unimplemented, ""},
	} {
		if s := status.Convert(e.err); s.Code() != e.code || !strings.Contains(s.Message(), e.says) {
			t.Errorf("%d: %v, wanted %v and %q", i, e.err, e.code, e.says)
		}
	}
}

// TestGRPCSizes: no answer is larger than what grpc-go takes by default, which is 4 MiB.
func TestGRPCSizes(t *testing.T) {
	ctx := withToken(t.Context(), shared)
	c := ledgergrpc.NewLedgerServiceClient(connect(t, shared))
	for _, size := range []int{3 << 20, 3<<20 + 1, 4 << 20} {
		value := slices.Repeat([]byte("v"), size)
		op := &ledgerpb.Op{Op: &ledgerpb.Op_Put{Put: &ledgerpb.Put{Key: "large", Value: &ledgerpb.Put_Bytes{Bytes: value}}}}
		if _, err := c.Commit(ctx, &ledgerpb.CommitRequest{Vault: "main", Ops: []*ledgerpb.Op{op}}); err != nil {
			t.Fatal(err)
		}
		for _, prove := range []bool{false, true} {
			got, err := c.Get(ctx, &ledgerpb.GetRequest{Vault: "main", Key: "large", Prove: prove, KnownSize: 100})
			if err != nil || got.Entry.Size != uint64(size) || len(got.Value) != 0 && len(got.Value) != size {
				t.Errorf("a value of %d bytes: %v", size, err)
			}
		}
	}
	head, err := c.GetStatus(ctx, &ledgerpb.GetStatusRequest{Vault: "main"})
	if err != nil {
		t.Fatal(err)
	}
	stream, err := c.CommitStream(ctx)
	if err != nil {
		t.Fatal(err)
	}
	for i := range 1000 { // lines as long as they get without a place of their own
		r := &ledgerpb.CommitRequest{Vault: "main"}
		for j := range 4 {
			r.Id = fmt.Sprintf("%0128d", i)
			r.Ops = append(r.Ops, putOp(fmt.Sprintf("long/%03d/%d/%s", i, j, strings.Repeat("k", 860)), "", nil))
		}
		if err := stream.Send(r); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(stream.CloseSend(), drain(stream)); err != nil {
		t.Fatal(err)
	}
	page, err := c.ListRecords(ctx, &ledgerpb.ListRecordsRequest{Vault: "main", From: head.Size})
	if err != nil {
		t.Fatal(err)
	}
	bytes := 0
	for _, line := range page.Records {
		bytes += len(line)
	}
	keys, err := c.List(ctx, &ledgerpb.ListRequest{Vault: "main", Prefix: "long/", Prove: true})
	if err != nil || len(keys.Entries) != 1000 {
		t.Fatal(err)
	}
	t.Logf("%d records with %d bytes in a page; a proof of %d bytes for one of keys", len(page.Records), bytes, len(keys.Proof))
}

func drain(stream grpc.BidiStreamingClient[ledgerpb.CommitRequest, ledgerpb.CommitStreamResponse]) error {
	for {
		a, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if a.Receipt == nil {
			return fmt.Errorf("%s: %s", a.Code, a.Message)
		}
	}
}

// TestGRPCCommitStream sends many transactions ahead of their answers.
func TestGRPCCommitStream(t *testing.T) {
	stream, err := ledgergrpc.NewLedgerServiceClient(connect(t, shared)).CommitStream(withToken(t.Context(), shared))
	if err != nil {
		t.Fatal(err)
	}
	const n, refused = 3000, 1234
	sent := make(chan error, 1)
	go func() {
		for i := range n {
			r := &ledgerpb.CommitRequest{Vault: "main", Ops: []*ledgerpb.Op{putOp(fmt.Sprint("stream/", i), "v", absent)}}
			if i == refused {
				r.Ops[0].GetPut().Key = "stream/0"
			}
			if err := stream.Send(r); err != nil {
				sent <- err
				return
			}
		}
		sent <- stream.CloseSend()
	}()
	seqs := map[uint64]bool{}
	for i := range n {
		a, err := stream.Recv()
		if err != nil {
			t.Fatal(err)
		}
		if i == refused {
			if a.Code != "failed_precondition" || a.Receipt != nil {
				t.Errorf("answer %d: %v", i, a)
			}
			continue
		}
		if a.Receipt == nil || seqs[a.Receipt.Seq] {
			t.Fatalf("answer %d: %v", i, a)
		}
		seqs[a.Receipt.Seq] = true
	}
	if _, err := stream.Recv(); !errors.Is(err, io.EOF) {
		t.Errorf("behind the last answer: %v", err)
	}
	if err := <-sent; err != nil {
		t.Error(err)
	}
}

// hashList are the hashes of a tree as package tlog stores them. It implements
// [tlog.HashReader].
type hashList []tlog.Hash

// ReadHashes implements [tlog.HashReader].
func (l hashList) ReadHashes(indexes []int64) ([]tlog.Hash, error) {
	out := make([]tlog.Hash, len(indexes))
	for i, at := range indexes {
		out[i] = l[at]
	}
	return out, nil
}

// TestGRPCFollow receives the whole log and then what is new, and comes to the same root.
func TestGRPCFollow(t *testing.T) {
	ctx, cancel := context.WithCancel(withToken(t.Context(), shared))
	defer cancel()
	c := ledgergrpc.NewLedgerServiceClient(connect(t, shared))
	stream, err := c.Follow(ctx, &ledgerpb.FollowRequest{Vault: "main"})
	if err != nil {
		t.Fatal(err)
	}
	head := checkpoint(t, shared)
	var hashes hashList
	var n int64
	messages := 0
	until := func(size int64) {
		t.Helper()
		for n < size {
			a, err := stream.Recv()
			if err != nil {
				t.Fatal(err)
			}
			if a.First != uint64(n) || len(a.Records) == 0 {
				t.Fatalf("%d records from %d on came where %d was due", len(a.Records), a.First, n)
			}
			messages++
			for _, line := range a.Records {
				more, err := tlog.StoredHashes(n, []byte(line), hashes)
				if err != nil {
					t.Fatal(err)
				}
				hashes = append(hashes, more...)
				n++
			}
		}
	}
	until(head.N)
	if root, err := tlog.TreeHash(head.N, hashes); err != nil || root != head.Hash {
		t.Errorf("the root of what came is %v, wanted %v: %v", root, head.Hash, err)
	}
	t.Logf("%d records in %d messages", n, messages)
	receipt, err := c.Commit(ctx, &ledgerpb.CommitRequest{Vault: "main", Ops: []*ledgerpb.Op{putOp("follow", "v", nil)}})
	if err != nil {
		t.Fatal(err)
	}
	until(int64(receipt.Size))
	cancel()
	for err == nil {
		_, err = stream.Recv()
	}
	if status.Code(err) != codes.Canceled {
		t.Errorf("a stream that was cancelled ends with %v", err)
	}
}

// TestGRPCDeadline: a stream without an end ends at its deadline.
func TestGRPCDeadline(t *testing.T) {
	ctx, cancel := context.WithTimeout(withToken(t.Context(), shared), 300*time.Millisecond)
	defer cancel()
	stream, err := ledgergrpc.NewLedgerServiceClient(connect(t, shared)).Follow(ctx, &ledgerpb.FollowRequest{Vault: "main", From: uint64(checkpoint(t, shared).N)})
	for err == nil {
		_, err = stream.Recv()
	}
	if status.Code(err) != codes.DeadlineExceeded {
		t.Error(err)
	}
}

// TestGRPCHealth checks a server with grpc-go's own client, which needs no token, and ends it:
// who watches or follows is told, and nobody keeps it from its end.
func TestGRPCHealth(t *testing.T) {
	s, err := serve(filepath.Join(t.TempDir(), "store"), func(context.Context, *vault.Vault) error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	stopped := false
	defer func() {
		if !stopped {
			_ = s.stop()
		}
	}()
	// With this the client itself sends nothing before the server says that it is serving.
	conn := connect(t, s, grpc.WithDefaultServiceConfig(`{"loadBalancingConfig":[{"round_robin":{}}],"healthCheckConfig":{"serviceName":"graven.v1.LedgerService"}}`))
	ctx, cancel := context.WithTimeout(withToken(t.Context(), s), time.Minute)
	defer cancel()
	api := ledgergrpc.NewLedgerServiceClient(conn)
	if _, err := api.ListVaults(ctx, &ledgerpb.ListVaultsRequest{}, grpc.WaitForReady(true)); err != nil {
		t.Fatal(err)
	}
	health := grpc_health_v1.NewHealthClient(connect(t, s))
	for _, service := range []string{"", "graven.v1.LedgerService"} {
		if a, err := health.Check(t.Context(), &grpc_health_v1.HealthCheckRequest{Service: service}); err != nil || a.Status != grpc_health_v1.HealthCheckResponse_SERVING {
			t.Errorf("%q: %v, %v", service, a, err)
		}
	}
	if _, err := health.Check(t.Context(), &grpc_health_v1.HealthCheckRequest{Service: "other"}); status.Code(err) != codes.NotFound {
		t.Errorf("a service that is not there: %v", err)
	}
	watch, err := health.Watch(ctx, &grpc_health_v1.HealthCheckRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if a, err := watch.Recv(); err != nil || a.Status != grpc_health_v1.HealthCheckResponse_SERVING {
		t.Fatalf("%v, %v", a, err)
	}
	follow, err := api.Follow(ctx, &ledgerpb.FollowRequest{Vault: "main"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := follow.Recv(); err != nil {
		t.Fatal(err)
	}
	commits, err := api.CommitStream(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if err := commits.Send(&ledgerpb.CommitRequest{Vault: "main", Ops: []*ledgerpb.Op{putOp("last", "v", nil)}}); err != nil {
		t.Fatal(err)
	}
	if a, err := commits.Recv(); err != nil || a.Receipt == nil {
		t.Fatalf("%v, %v", a, err)
	}

	began := time.Now()
	stopped = true
	ended := make(chan error, 1)
	go func() { ended <- s.stop() }()
	if a, err := watch.Recv(); err != nil || a.Status != grpc_health_v1.HealthCheckResponse_NOT_SERVING {
		t.Errorf("at the end: %v, %v", a, err)
	}
	for err = nil; err == nil; {
		_, err = follow.Recv()
	}
	if status.Code(err) != codes.Unavailable {
		t.Errorf("who follows is told %v", err)
	}
	if _, err := commits.Recv(); err == nil {
		t.Error("a stream of commits outlives the server")
	} else {
		t.Logf("a stream of commits is told: %v", err)
	}
	if err := <-ended; err != nil {
		t.Errorf("the server's end: %v", err)
	}
	t.Logf("it ended within %v", time.Since(began).Round(time.Millisecond))
}

// TestGeneratedCode: the client has every method of the .proto. If not, make proto.
func TestGeneratedCode(t *testing.T) {
	services := ledgerpb.File_internal_wire_ledgerpb_ledger_proto.Services()
	n := 0
	for _, d := range []grpc.ServiceDesc{ledgergrpc.LedgerService_ServiceDesc, ledgergrpc.AdminService_ServiceDesc, ledgergrpc.RetentionService_ServiceDesc} {
		var have, want []string
		for _, m := range d.Methods {
			have = append(have, m.MethodName)
		}
		for _, m := range d.Streams {
			have = append(have, m.StreamName)
		}
		for i := range services.Len() {
			if string(services.Get(i).FullName()) != d.ServiceName {
				continue
			}
			for j := range services.Get(i).Methods().Len() {
				want = append(want, string(services.Get(i).Methods().Get(j).Name()))
			}
		}
		slices.Sort(have)
		slices.Sort(want)
		if n += len(want); !slices.Equal(have, want) {
			t.Errorf("%s has %v, wanted %v", d.ServiceName, have, want)
		}
	}
	if n == 0 || services.Len() != 3 {
		t.Error("there are other services")
	}
}
