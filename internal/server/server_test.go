package server_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"filippo.io/torchwood"
	"golang.org/x/mod/sumdb/note"

	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/server"
	"graven/internal/testkit/tally"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
)

// TestRoundTrip commits and reads over each protocol, and verifies the proofs as a client
// does that trusts nothing but the key.
func TestRoundTrip(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	h2 := &http.Transport{Protocols: new(http.Protocols)}
	h2.Protocols.SetUnencryptedHTTP2(true)
	for name, o := range map[string][]connect.ClientOption{
		"connect": nil, "connect, JSON": {connect.WithProtoJSON()}, "gRPC": {connect.WithGRPC()}, "gRPC-Web": {connect.WithGRPCWeb()},
	} {
		t.Run(name, func(t *testing.T) {
			c := ledgerpbconnect.NewLedgerServiceClient(&http.Client{Transport: h2}, r.URL, append(o, connect.WithInterceptors(connect.UnaryInterceptorFunc(withToken)))...)
			put := func(id string) *ledgerpb.CommitResponse {
				t.Helper()
				a, err := c.Commit(t.Context(), connect.NewRequest(&ledgerpb.CommitRequest{
					Vault: "main", Id: name + id, Prove: true,
					Ops: []*ledgerpb.Op{
						{Op: &ledgerpb.Op_Put{Put: &ledgerpb.Put{Key: name, Value: &ledgerpb.Put_Text{Text: "value " + id}, Type: "text/plain"}}},
						{Op: &ledgerpb.Op_Append{Append: &ledgerpb.Append{Value: &ledgerpb.Append_Bytes{Bytes: []byte{0, 255}}}}},
					},
				}))
				if err != nil {
					t.Fatal(err)
				}
				return a.Msg
			}
			first := put("1")
			if again := put("1"); !again.Replayed || again.Seq != first.Seq || again.Root != first.Root {
				t.Errorf("the same request again: %v, wanted the receipt %v", again, first)
			}
			verify(t, r, first.Proof, "record "+fmt.Sprint(first.Seq))
			second := put("2")
			got, err := c.Get(t.Context(), connect.NewRequest(&ledgerpb.GetRequest{Vault: "main", Key: name, Prove: true}))
			if err != nil {
				t.Fatal(err)
			}
			if e := got.Msg.Entry; e.Seq != second.Seq || e.N != 2 || string(got.Msg.Value) != "value 2" || e.Value != record.IDOf(got.Msg.Value).String() {
				t.Errorf("got %v", got.Msg)
			}
			if err := verify(t, r, got.Msg.Proof, name).CheckValue(bytes.NewReader(got.Msg.Value)); err != nil {
				t.Error(err)
			}
			then, err := c.Get(t.Context(), connect.NewRequest(&ledgerpb.GetRequest{Vault: "main", Key: name, At: &ledgerpb.At{At: &ledgerpb.At_Seq{Seq: first.Seq}}}))
			if err != nil || string(then.Msg.Value) != "value 1" {
				t.Errorf("as of record %d: %v, %v", first.Seq, then, err)
			}
			versions, err := c.ListVersions(t.Context(), connect.NewRequest(&ledgerpb.ListVersionsRequest{Vault: "main", Key: name, Limit: 1, Prove: true}))
			if err != nil || len(versions.Msg.Versions) != 1 || versions.Msg.Next != second.Seq {
				t.Fatalf("%v, %v", versions, err)
			}
			verify(t, r, versions.Msg.Proof, "history "+name)
			versions, err = c.ListVersions(t.Context(), connect.NewRequest(&ledgerpb.ListVersionsRequest{Vault: "main", Key: name, Before: versions.Msg.Next}))
			if err != nil || len(versions.Msg.Versions) != 1 || versions.Msg.Versions[0].Seq != first.Seq || versions.Msg.Next != 0 {
				t.Fatalf("%v, %v", versions, err)
			}
		})
	}
}

// verify verifies a proof with the log's key alone.
func verify(t *testing.T, r *running, file, subject string) *proof.Result {
	t.Helper()
	v, err := proof.NewVerifier(r.vault.VKeys()[0])
	if err != nil {
		t.Fatal(err)
	}
	result, err := v.Verify([]byte(file))
	if err != nil {
		t.Fatalf("%s: %v", subject, err)
	}
	return result
}

// TestPages lists more keys than a page has, with proofs.
func TestPages(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	tx := &vault.Tx{}
	for i := range 25 {
		tx.Put(fmt.Appendf(nil, "k/%02d", i), vault.Bytes([]byte("v")), vault.PutOptions{})
	}
	tx.Put([]byte("k/\xff"), vault.Bytes(nil), vault.PutOptions{})
	if _, err := r.vault.Commit(t.Context(), tx); err != nil {
		t.Fatal(err)
	}
	c := ledgerpbconnect.NewLedgerServiceClient(http.DefaultClient, r.URL, connect.WithInterceptors(connect.UnaryInterceptorFunc(withToken)))
	var all []string
	q := &ledgerpb.ListRequest{Vault: "main", Prefix: "k/", Limit: 10, Prove: true}
	for pages := 0; ; pages++ {
		a, err := c.List(t.Context(), connect.NewRequest(q))
		if err != nil || pages > 3 {
			t.Fatalf("page %d: %v", pages, err)
		}
		listed, ok := verify(t, r, a.Msg.Proof, "a page").Claim().(proof.Listed)
		if !ok || len(listed.Entries) != len(a.Msg.Entries) {
			t.Fatalf("%d entries, proven are %+v", len(a.Msg.Entries), listed)
		}
		for _, e := range a.Msg.Entries {
			all = append(all, e.Key+string(e.Key64))
		}
		if q.After64 = a.Msg.Next64; len(q.After64) == 0 {
			break
		}
	}
	if len(all) != 26 || all[25] != "k/\xff" {
		t.Errorf("%q", all)
	}
	records, err := c.ListRecords(t.Context(), connect.NewRequest(&ledgerpb.ListRecordsRequest{Vault: "main", From: 2}))
	if err != nil || records.Msg.Size != 4 || len(records.Msg.Records) != 2 || !strings.Contains(records.Msg.Records[0], `"kind":"tx"`) {
		t.Errorf("%v, %v", records, err)
	}
	record, err := c.Prove(t.Context(), connect.NewRequest(&ledgerpb.ProveRequest{Vault: "main", Subject: "record:2"}))
	if err != nil {
		t.Fatal(err)
	}
	verify(t, r, record.Msg.Proof, "a record")
	grown, err := c.ProveConsistency(t.Context(), connect.NewRequest(&ledgerpb.ProveConsistencyRequest{Vault: "main", OldSizes: []uint64{2, 4}}))
	if err != nil || len(grown.Msg.Proofs) != 2 {
		t.Fatalf("%v, %v", grown, err)
	}
	for _, file := range grown.Msg.Proofs {
		verify(t, r, file, "consistency")
	}
	vaults, err := c.ListVaults(t.Context(), connect.NewRequest(&ledgerpb.ListVaultsRequest{}))
	if err != nil || len(vaults.Msg.Vaults) != 1 || vaults.Msg.Vaults[0].Keys != 26 || vaults.Msg.Vaults[0].NotWritable != "" {
		t.Errorf("%v, %v", vaults, err)
	}
}

// TestValues puts and gets a value that is stored in chunks, in pieces too, and on conditions.
func TestValues(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	r := start(t, server.Options{})
	value := make([]byte, 20<<20)
	random := rand.NewChaCha8([32]byte{1})
	_, _ = random.Read(value) // never fails
	const path = "/values/main/a%2Fb/c%3F"
	put := func(status int, body []byte, headers ...string) *http.Response {
		t.Helper()
		a, text := r.do(t, "PUT", path, bytes.NewReader(body), headers...)
		if a.StatusCode != status {
			t.Fatalf("%v: %s: %s", headers, a.Status, text)
		}
		return a
	}
	first := put(200, value, "Content-Type", "image/x-test", "If-None-Match", "*", "Idempotency-Key", "1")
	put(200, value, "Content-Type", "image/x-test", "If-None-Match", "*", "Idempotency-Key", "1") // the first receipt again
	put(412, value, "If-None-Match", "*")
	if e, err := r.vault.View().Get([]byte("a/b/c?")); err != nil || e.N != 1 {
		t.Fatalf("%+v, %v", e, err)
	}
	id := first.Header.Get("ETag")
	a, got := r.do(t, "GET", path, nil)
	if got != string(value) || a.Header.Get("ETag") != id || id != `"`+record.IDOf(value).String()+`"` || a.Header.Get("Content-Type") != "image/x-test" {
		t.Errorf("%d bytes, %v", len(got), a.Header)
	}
	if a, got = r.do(t, "GET", path, nil, "Range", "bytes=9000000-9000099", "If-Range", id); a.StatusCode != 206 || got != string(value[9000000:9000100]) {
		t.Errorf("a range: %s, %d bytes", a.Status, len(got))
	}
	if a, _ = r.do(t, "GET", path, nil, "If-None-Match", id); a.StatusCode != 304 {
		t.Errorf("one that is known: %s", a.Status)
	}
	if a, _ = r.do(t, "HEAD", path, nil); a.StatusCode != 200 || a.ContentLength != int64(len(value)) {
		t.Errorf("HEAD: %s, %d bytes", a.Status, a.ContentLength)
	}
	put(412, []byte("other"), "If-Match", `"sha256:`+strings.Repeat("0", 64)+`"`)
	put(200, []byte("other"), "If-Match", id)
	if a, text := r.do(t, "DELETE", path, nil, "If-Match", id); a.StatusCode != 412 {
		t.Errorf("DELETE on a condition: %s: %s", a.Status, text)
	}
	if a, text := r.do(t, "DELETE", path, nil); a.StatusCode != 200 {
		t.Errorf("DELETE: %s: %s", a.Status, text)
	}
	if a, _ = r.do(t, "GET", path, nil); a.StatusCode != 404 {
		t.Errorf("what was deleted: %s", a.Status)
	}
}

// TestLogForClients has a client that others wrote read and verify the log.
func TestLogForClients(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{PublicLogs: true})
	const records = 600
	for i := range records {
		tx := &vault.Tx{}
		tx.Append(vault.Bytes(fmt.Append(nil, i)), "")
		if _, err := r.vault.Commit(t.Context(), tx); err != nil {
			t.Fatal(err)
		}
	}
	verifier, err := note.NewVerifier(r.vault.VKeys()[0])
	if err != nil {
		t.Fatal(err)
	}
	a, signed := r.do(t, "GET", "/log/main/checkpoint", nil, "Authorization", "")
	if a.Header.Get("Cache-Control") != "no-store" {
		t.Errorf("%v", a.Header)
	}
	head, _, err := torchwood.VerifyCheckpoint([]byte(signed), torchwood.ThresholdPolicy(2, torchwood.OriginPolicy(r.vault.Origin()), torchwood.SingleVerifierPolicy(verifier)))
	if err != nil {
		t.Fatal(err)
	}
	fetcher, err := torchwood.NewTileFetcher(r.URL + "/log/main")
	if err != nil {
		t.Fatal(err)
	}
	client, err := torchwood.NewClient(fetcher)
	if err != nil {
		t.Fatal(err)
	}
	n := 0
	for range client.AllEntries(t.Context(), head.Tree, 0) {
		n++
	}
	if client.Err() != nil || int64(n) != head.N || n < 2*records {
		t.Errorf("%d of %d records: %v", n, head.N, client.Err())
	}
}

// TestRefusals: every route refuses who has no token, and says what is wrong with a request.
func TestRefusals(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	const api = "/graven.v1.LedgerService/"
	var methods []string
	services := ledgerpb.File_internal_wire_ledgerpb_ledger_proto.Services()
	for i := range services.Len() {
		for j := range services.Get(i).Methods().Len() {
			methods = append(methods, fmt.Sprintf("/%s/%s", services.Get(i).FullName(), services.Get(i).Methods().Get(j).Name()))
		}
	}
	if len(methods) == 0 {
		t.Fatal("there are no methods")
	}
	for _, auth := range []string{"", "Bearer", "Bearer wrong", token, "Basic " + token} {
		for _, m := range methods {
			if a, text := r.do(t, "POST", m, strings.NewReader("{}"), "Content-Type", "application/json", "Authorization", auth); a.StatusCode != 401 {
				t.Errorf("%s with %q: %s %s", m, auth, a.Status, text)
			}
		}
		for _, request := range []string{"GET /values/main/a", "HEAD /values/main/a", "PUT /values/main/a", "DELETE /values/main/a", "GET /log/main/checkpoint", "GET /values/none/a"} {
			method, path, _ := strings.Cut(request, " ")
			if a, text := r.do(t, method, path, nil, "Authorization", auth); a.StatusCode != 401 {
				t.Errorf("%s with %q: %s %s", request, auth, a.Status, text)
			}
		}
	}
	for _, c := range []struct {
		method, body string
		status       int
		says         string
	}{
		{"Get", `{}`, 400, "expected a key"},
		{"Get", `{"key":"a"}`, 400, "vault"},
		{"Get", `{"key":"a","key64":"YQ==","vault":"main"}`, 400, "one of them"},
		{"Get", `{"key":"a","vault":"main"}`, 404, "a"},
		{"Get", `{"key":"a","vault":"../main"}`, 404, "vault"},
		{"Get", `{"key":"a","vault":"main","at":{"seq":99}}`, 400, "future"},
		{"Get", `{"key":"a","vault":"main","at":{"time":"x"}}`, 400, "Timestamp"},
		{"Get", `{"key":`, 400, ""},
		{"Get", `{"key":"a","vault":"main","provve":true}`, 400, "provve"},
		{"Get", ``, 400, "JSON"},
		{"Commit", `{"vault":"main"}`, 400, "ops"},
		{"Commit", `{"vault":"main","ops":[{}]}`, 400, "ops[0]"},
		{"Commit", `{"vault":"main","ops":[{"put":{"text":"a"}}]}`, 400, "expected a key"},
		{"Commit", `{"vault":"main","ops":[{"put":{"key":"a","if":{}}}]}`, 400, "if"},
		{"Commit", `{"vault":"main","ops":[{"put":{"key":"a","if":{"absent":false}}}]}`, 400, "if"},
		{"Commit", `{"vault":"main","ops":[{"put":{"key":"a","if":{"value":"x"}}}]}`, 400, "if.value"},
		{"Commit", `{"vault":"main","ops":[{"put":{"key":"a","if":{"present":true}}}]}`, 400, "expected a value"},
		{"Commit", `{"vault":"main","ops":[{"put":{"text":"","key":"` + strings.Repeat("k", 2000) + `"}}]}`, 400, "1024"},
		{"Commit", `{"vault":"main","ops":[{"delete":{"key":"a"}}]}`, 404, "absent"},
		{"Prove", `{"vault":"main","subject":"record:99"}`, 404, "99"},
		{"ProveConsistency", `{"vault":"main","oldSizes":[99]}`, 404, "99"},
		{"ProveConsistency", `{"vault":"main"}`, 400, "oldSizes"},
	} {
		a, text := r.do(t, "POST", api+c.method, strings.NewReader(c.body), "Content-Type", "application/json")
		var said struct{ Code, Message string }
		if err := json.Unmarshal([]byte(text), &said); err != nil || a.StatusCode != c.status || !strings.Contains(said.Message, c.says) {
			t.Errorf("%s %.80s: %s, wanted %d and %q: %s", c.method, c.body, a.Status, c.status, c.says, text)
		}
	}
	for request, status := range map[string]int{
		"GET /values/main/": 400, "GET /values/none/a": 404, "GET /log/main/tile/0/000": 404, "GET /log/main/tile/0/000.p/200": 404, "GET /log/main/tile/0/000.p/2": 200,
		"GET /log/main/../main/checkpoint": 400, "PUT /values/main/a//b": 400, "PUT /values/main/x/../b": 400, "PUT /values/main/a/./b": 400, "PUT /values/main/a%2F%2Fb": 200, "GET /log/main/%2e%2e/checkpoint": 404, "POST /values/main/a": 405, "GET /": 404, "GET /readyz": 200, "GET /livez": 200,
	} {
		method, path, _ := strings.Cut(request, " ")
		if a, text := r.do(t, method, path, nil); a.StatusCode != status {
			t.Errorf("%s: %s, wanted %d: %s", request, a.Status, status, text)
		}
	}
	for _, headers := range [][]string{{"If-Match", ""}, {"If-None-Match", ""}, {"If-None-Match", "x"}, {"If-Match", `*, "x"`}, {"Content-Range", "bytes 0-1/2"}} {
		if a, text := r.do(t, "PUT", "/values/main/a", strings.NewReader("v"), headers...); a.StatusCode != 400 {
			t.Errorf("%q: %s: %s", headers, a.Status, text)
		}
	}
	// Nobody's body is read before he has shown a token.
	if a, text := r.do(t, "POST", api+"Get", strings.NewReader(`{"unknown":`), "Content-Type", "application/json", "Authorization", ""); a.StatusCode != 401 {
		t.Errorf("%s: %s", a.Status, text)
	}
	r.handler.Drain()
	if a, _ := r.do(t, "GET", "/readyz", nil); a.StatusCode != 503 {
		t.Errorf("/readyz at the end: %s", a.Status)
	}
	if _, err := server.New(nil, server.Options{Token: "short"}); err == nil {
		t.Error("a token that can be guessed is taken")
	}
}
