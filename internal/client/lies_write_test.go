package client_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"strings"

	"graven/internal/client"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/wire/ledgerpb"
)

// commit writes one thing, with an id of its own.
func commit(make func() *client.Tx) question {
	return func(ctx context.Context, c verifying) (string, error) {
		r, err := c.Commit(ctx, make())
		if r == nil {
			return "", err
		}
		return "written", err
	}
}

// twice writes one thing and sends it again: the second receipt is that of the first.
func twice(ctx context.Context, c verifying) (string, error) {
	tx := put("twice", "1")
	if _, err := c.Commit(ctx, tx); err != nil {
		return "", err
	}
	r, err := c.Commit(ctx, tx)
	if r == nil {
		return "", err
	}
	return fmt.Sprint(r.Replayed), err
}

// leaves reads hashes of a tree whose leaves are all at hand.
type leaves []merkle.Hash

func (l leaves) ReadHashes(ids []merkle.NodeID) (hashes []merkle.Hash, _ error) {
	for _, id := range ids {
		hashes = append(hashes, merkle.RootOf(l[id.Index<<id.Level:(id.Index+1)<<id.Level]))
	}
	return hashes, nil
}

// sign proves, with the log's key, that the record of a receipt is another one, and that the
// log has only grown to it.
func (s *scene) sign(q *ledgerpb.CommitRequest, a *ledgerpb.CommitResponse, change func(line string) string) {
	v, err := proof.NewVerifier(s.vkey)
	if err != nil {
		s.t.Error(err)
		return
	}
	r, err := v.Verify([]byte(a.Proof))
	if err != nil {
		s.t.Error(err)
		return
	}
	at := r.Claim().(proof.RecordProven)
	var tree leaves
	for _, line := range must(s, s.real.ListRecords, &ledgerpb.ListRecordsRequest{Vault: "main", Limit: 1000}).Records[:at.Seq] {
		tree = append(tree, merkle.LeafHash([]byte(line)))
	}
	line := change(string(at.Line))
	if line == string(at.Line) {
		s.t.Errorf("a lie changes nothing of %s", line)
	}
	tree = append(tree, merkle.LeafHash([]byte(line)))
	size := uint64(len(tree))
	note, err := s.signer.SignCheckpoint(proof.Checkpoint{Origin: s.signer.Origin(), Size: size, Root: merkle.RootOf(tree)})
	if err != nil {
		s.t.Error(err)
	}
	path, err := merkle.InclusionProof(at.Seq, size, tree)
	if err != nil {
		s.t.Error(err)
	}
	grown, err := merkle.ConsistencyProof(q.KnownSize, size, tree)
	if err != nil {
		s.t.Error(err)
	}
	a.Proof = string(proof.EncodeRecordProof([]byte(line), at.Seq, path, note))
	a.Consistency = string(proof.ConsistencyProof{Size: q.KnownSize, Root: merkle.RootOf(tree[:q.KnownSize]), Path: grown, Checkpoint: note}.Encode())
}

// brief is the record of a transaction as it would be in another class.
func (s *scene) brief(line string) string {
	r, err := record.Parse([]byte(line))
	if err != nil {
		s.t.Error(err)
		return ""
	}
	tx := r.Body.(*record.Tx)
	tx.Class = "brief"
	digest := record.NewReq(tx.Actor, tx.ID, tx.Class, len(tx.Ops))
	for i := range tx.Ops {
		request, err := tx.Ops[i].AppendRequest(nil)
		if err != nil {
			s.t.Error(err)
		}
		digest.Op(request)
	}
	tx.Req = digest.Sum()
	b, err := r.Append(nil)
	if err != nil {
		s.t.Error(err)
	}
	return string(b)
}

func (s *scene) writeLies() []lie {
	mine := func() *client.Tx { return put("d", "mine") }
	write, wide := commit(mine), commit(func() *client.Tx { return wideTx(100) })
	first := commit(func() *client.Tx {
		return (&client.Tx{}).Put([]byte("d"), client.Bytes(nil), client.PutOptions{If: &record.Cond{Kind: record.AtSeq, Seq: s.get("d", 0).Entry.GetSeq()}})
	})
	mustCommit(s.t, s.honest, mine())
	sent := func(change func(q *ledgerpb.CommitRequest)) func(q any) {
		return func(q any) {
			if q, ok := q.(*ledgerpb.CommitRequest); ok {
				change(q)
			}
		}
	}
	got := func(change func(q *ledgerpb.CommitRequest, a *ledgerpb.CommitResponse)) func(q, a any) {
		return on(change)
	}
	signed := func(change func(line string) string) func(q, a any) {
		return got(func(q *ledgerpb.CommitRequest, a *ledgerpb.CommitResponse) { s.sign(q, a, change) })
	}
	again := func(change func(a *ledgerpb.CommitResponse)) func(q, a any) {
		return got(func(_ *ledgerpb.CommitRequest, a *ledgerpb.CommitResponse) {
			if a.Replayed {
				change(a)
			}
		})
	}
	return []lie{
		{what: "another record as the receipt", ask: write, after: got(func(_ *ledgerpb.CommitRequest, a *ledgerpb.CommitResponse) { a.Proof = s.file("record:0") })},
		{what: "another transaction as the receipt", ask: write, after: got(func(_ *ledgerpb.CommitRequest, a *ledgerpb.CommitResponse) { a.Proof = s.file("record:2") })},
		{what: "a receipt without a proof", ask: write, after: got(func(_ *ledgerpb.CommitRequest, a *ledgerpb.CommitResponse) { a.Proof = "" })},
		{what: "a proof of the key as the receipt", ask: write, after: got(func(_ *ledgerpb.CommitRequest, a *ledgerpb.CommitResponse) { a.Proof = s.get("d", 0).Proof })},
		{what: "the same ops with another id", ask: write, before: sent(func(q *ledgerpb.CommitRequest) { q.Id += "!" })},
		{what: "another value with the same id", ask: write, before: sent(func(q *ledgerpb.CommitRequest) { q.Ops[0].GetPut().Value = &ledgerpb.Put_Text{Text: "theirs"} })},
		{what: "another key with the same id", ask: write, before: sent(func(q *ledgerpb.CommitRequest) { q.Ops[0].GetPut().Key, q.Ops[0].GetPut().Key64 = "", []byte("e") })},
		{what: "another media type", ask: write, before: sent(func(q *ledgerpb.CommitRequest) { q.Ops[0].GetPut().Type = "text/html" })},
		{what: "an op more", ask: write, before: sent(func(q *ledgerpb.CommitRequest) {
			q.Ops = append(q.Ops, &ledgerpb.Op{Op: &ledgerpb.Op_Append{Append: &ledgerpb.Append{Value: &ledgerpb.Append_Text{Text: "?"}}}})
		})},
		{what: "without the condition", ask: first, before: sent(func(q *ledgerpb.CommitRequest) { q.Ops[0].GetPut().If = nil })},
		{what: "another retention class", torn: true, ask: write, after: signed(s.brief)},
		{what: "a wide transaction with another op", ask: wide, before: sent(func(q *ledgerpb.CommitRequest) { q.Ops[50].GetPut().Value = &ledgerpb.Put_Text{Text: "w"} })},
		{what: "a wide transaction with an op less", ask: wide, before: sent(func(q *ledgerpb.CommitRequest) { q.Ops = q.Ops[1:] })},
		{what: "a wide transaction whose signed record counts another number", torn: true, ask: wide, after: signed(func(l string) string { return strings.Replace(l, `"count":100`, `"count":101`, 1) })},
		{what: "a signed record whose ops are not its request", torn: true, ask: write, after: signed(func(l string) string {
			return strings.Replace(l, record.IDOf([]byte("mine")).String(), record.IDOf([]byte("them")).String(), 1)
		})},
		{what: "a signed record that says another place", ask: write, after: signed(func(l string) string { return strings.Replace(l, `"seq":`, `"seq":1`, 1) })},
		{what: "the first receipt again, with a checkpoint from before it", ask: twice, after: again(func(a *ledgerpb.CommitResponse) {
			_, note, _ := strings.Cut(s.old, "\n\n")
			a.Checkpoint = note
		})},
		{what: "the first receipt again, without its checkpoint", ask: twice, after: again(func(a *ledgerpb.CommitResponse) { a.Checkpoint = "" })},
		{what: "a receipt that was given before, without one", ask: write, after: got(func(_ *ledgerpb.CommitRequest, a *ledgerpb.CommitResponse) { a.Replayed, a.Checkpoint = true, "" })},
		{what: "the first receipt again, of another history", fork: true, ask: twice, after: again(func(a *ledgerpb.CommitResponse) {
			size := s.level(0)
			_, a.Checkpoint, _ = strings.Cut(must(s, s.twin.Prove, &ledgerpb.ProveRequest{Vault: "main", Subject: fmt.Sprint("size:", size)}).Proof, "\n\n")
		})},
	}
}

// upload writes a value that is too large to travel with its transaction.
func (s *scene) upload(ctx context.Context, c verifying) (string, error) {
	own := append([]byte(rand.Text()), s.large...)
	v, err := c.Stage(ctx, bytes.NewReader(own), int64(len(own)))
	if err != nil {
		return "", err
	}
	r, err := c.Commit(ctx, (&client.Tx{}).Put([]byte("sent"), v, client.PutOptions{}))
	if r == nil {
		return "", err
	}
	return "written", err
}

// uploadLies are about a value that is sent ahead.
func (s *scene) uploadLies() []lie {
	send := s.upload
	patched := func(change func(r *http.Request)) func(r *http.Request) {
		return func(r *http.Request) {
			if r.Method == "PATCH" {
				change(r)
			}
		}
	}
	answered := func(method, header, value string) func(a *http.Response) {
		return func(a *http.Response) {
			if a.Request.Method == method && a.Request.URL.Path != "" {
				a.Header.Set(header, value)
			}
		}
	}
	return []lie{
		{what: "an upload with its first byte changed", ask: send, send: patched(func(r *http.Request) { r.Body = other(r.Body, 1) })},
		{what: "an upload of another value of the same length", ask: send, send: patched(func(r *http.Request) { r.Body = other(r.Body, int(r.ContentLength)) })},
		{what: "an upload that is to go to another server", ask: send, reply: answered("POST", "Location", s.stranger.URL+"/uploads/main/1")},
		{what: "an upload that is to go to another name of the URL", ask: send, reply: answered("POST", "Location", "@"+strings.TrimPrefix(s.stranger.URL, "http://")+"/uploads/")},
		{what: "an upload of which the server has more than was sent", ask: send, alone: func(w http.ResponseWriter, r *http.Request) bool {
			switch r.Method {
			case "PATCH":
				w.WriteHeader(http.StatusConflict)
			case "HEAD":
				w.Header().Set("Upload-Offset", "99999999")
			default:
				return false
			}
			return true
		}},
		{what: "an upload that was shortened on the way", ask: send, other: true, send: func(r *http.Request) {
			switch r.Method {
			case "POST":
				r.Header.Set("Upload-Length", "1000")
			case "PATCH":
				r.Body, r.ContentLength = http.MaxBytesReader(nil, r.Body, 1000), 1000
			}
		}},
	}
}
