package client_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"graven/internal/client"
	"graven/internal/format/errvalue"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/wire/ledgerpb"
)

func get(key string, at record.Moment) question {
	return func(ctx context.Context, c verifying) (string, error) {
		f, err := c.Get(ctx, []byte(key), at)
		if f == nil {
			return "", err
		}
		return fmt.Sprint(f.Seq, f.N, f.Type, string(f.Content)), err
	}
}

// absent wants it proven that a key has no value.
func absent(ctx context.Context, c verifying) (string, error) {
	f, err := c.Get(ctx, []byte("absent"), record.Moment{})
	if errors.Is(err, errvalue.ErrNotFound) {
		return "absent", nil
	}
	if f == nil {
		return "", err
	}
	return string(f.Content), err
}

func proveQuestion(subject string) question {
	return func(ctx context.Context, c verifying) (string, error) {
		p, err := c.Prove(ctx, subject, client.ProveOptions{})
		if p == nil {
			return "", err
		}
		return p.Subject() + p.Describe()[0], err
	}
}

// get asks the real server for a key, without a known size.
func (s *scene) get(key string, at uint64) *ledgerpb.GetResponse {
	q := &ledgerpb.GetRequest{Vault: "main", Key: key, Prove: true}
	if at > 0 {
		q.At = &ledgerpb.At{At: &ledgerpb.At_Seq{Seq: at}}
	}
	return must(s, s.real.Get, q)
}

// file asks the real server for a proof.
func (s *scene) file(subject string) string {
	return must(s, s.real.Prove, &ledgerpb.ProveRequest{Vault: "main", Subject: subject}).Proof
}

// checkpoint puts another signed note under a proof.
func checkpoint(file string, change func(note string) string) string {
	head, note, _ := strings.Cut(file, "\n\n")
	return head + "\n\n" + change(note)
}

// notFound answers with an error where there is something.
func notFound(w http.ResponseWriter, _ *http.Request) bool {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusNotFound)
	fmt.Fprint(w, `{"code":"not_found","message":"not found"}`)
	return true
}

// keyLies are about one key.
func (s *scene) keyLies() []lie {
	a, then := get("a", record.Moment{}), get("a", record.Moment{At: 3})
	first, err := s.honest.Record(s.t.Context(), 2) // it wrote "old"
	if err != nil {
		s.t.Fatal(err)
	}
	atTime := get("a", record.Moment{Time: first.Record.Time})
	value := func(change func(v []byte) []byte) func(q, a any) {
		return on(func(_ *ledgerpb.GetRequest, a *ledgerpb.GetResponse) { a.Value = change(a.Value) })
	}
	instead := func(made func() *ledgerpb.GetResponse) func(q, a any) {
		return on(func(_ *ledgerpb.GetRequest, a *ledgerpb.GetResponse) {
			other := made()
			a.Value, a.Proof, a.Consistency = other.Value, other.Proof, other.Consistency
		})
	}
	file := func(change func(file string) string) func(q, a any) {
		return on(func(_ *ledgerpb.GetRequest, a *ledgerpb.GetResponse) { a.Proof = change(a.Proof) })
	}
	stale := s.get("a", 0)
	mustCommit(s.t, s.honest, put("gone", "1"))
	mustCommit(s.t, s.honest, (&client.Tx{}).Delete([]byte("gone"), client.DeleteOptions{}))
	strangers, err := proof.GenerateKeys(s.signer.Origin(), strings.NewReader(strings.Repeat("a stranger's dice ", 10)))
	if err != nil {
		s.t.Fatal(err)
	}
	thief, err := proof.NewSigner(strangers.Log.SKey)
	if err != nil {
		s.t.Fatal(err)
	}
	sign := func(with *proof.Signer, change func(c *proof.Checkpoint)) func(string) string {
		return func(note string) string {
			text, _, _ := strings.Cut(note, "\n\n")
			c, err := proof.ParseCheckpointText([]byte(text + "\n"))
			if err != nil {
				s.t.Error(err)
				return ""
			}
			change(&c)
			signed, err := with.SignCheckpoint(c)
			if err != nil {
				s.t.Error(err)
			}
			return string(signed)
		}
	}
	return []lie{
		{what: "another value", ask: a, after: value(func([]byte) []byte { return []byte("quite another") })},
		{what: "a value with one byte changed", ask: a, after: value(func([]byte) []byte { return []byte("nev") })},
		{what: "no value", ask: a, after: value(func([]byte) []byte { return nil })},
		{what: "more than the value", ask: a, after: value(func(v []byte) []byte { return append(v, 'x') })},
		{what: "the value before this one", ask: a, after: value(func([]byte) []byte { return []byte("middle") })},
		{what: "no proof", ask: a, after: file(func(string) string { return "" })},
		{what: "half a proof", ask: a, after: file(func(f string) string { return f[:len(f)/2] })},
		{what: "a proof with a blank behind it", ask: a, after: file(func(f string) string { return f + " " })},
		{what: "a proof with a hash too many", ask: a, after: file(func(f string) string {
			return strings.Replace(f, "\n\n", "\n"+strings.Repeat("A", 43)+"=\n\n", 1)
		})},
		{what: "a proof with a hash too few", ask: a, after: file(func(f string) string {
			head, tail, _ := strings.Cut(f, "\n\n")
			return head[:strings.LastIndex(head, "\n")] + "\n\n" + tail
		})},
		{what: "another length in the proof", ask: a, after: file(func(f string) string {
			return s.resum(f, func(head string) string { return strings.Replace(head, `"size":3`, `"size":4`, 1) })
		})},
		{what: "an older answer", ask: a, after: instead(func() *ledgerpb.GetResponse { return stale })},
		{what: "an old commit under the newest checkpoint", ask: a, after: file(func(f string) string {
			return checkpoint(stale.Proof, func(string) string { _, note, _ := strings.Cut(f, "\n\n"); return note })
		})},
		{what: "the past as now", ask: a, after: instead(func() *ledgerpb.GetResponse { return s.get("a", 3) })},
		{what: "now as the past", ask: then, after: instead(func() *ledgerpb.GetResponse { return s.get("a", 0) })},
		{what: "now as a time in the past", ask: atTime, after: instead(func() *ledgerpb.GetResponse { return s.get("a", 0) })},
		{what: "a record's moment for a time", ask: atTime, after: instead(func() *ledgerpb.GetResponse { return s.get("a", 3) })},
		{what: "another time", ask: atTime, after: on(func(q *ledgerpb.GetRequest, a *ledgerpb.GetResponse) {
			later := &ledgerpb.At{At: &ledgerpb.At_Time{Time: timestamppb.New(first.Record.Time.Add(time.Nanosecond))}}
			a.Proof = must(s, s.real.Get, &ledgerpb.GetRequest{Vault: "main", Key: "a", Prove: true, At: later}).Proof
		})},
		{what: "another moment of the past", ask: then, after: instead(func() *ledgerpb.GetResponse { return s.get("a", 5) })},
		{what: "another key", ask: a, after: instead(func() *ledgerpb.GetResponse { return s.get("b", 0) })},
		{what: "another key's proof", ask: a, after: file(func(string) string { return s.get("b", 0).Proof })},
		{what: "that another key is absent", ask: a, after: instead(func() *ledgerpb.GetResponse { return s.get("absent", 0) })},
		{what: "that another key was deleted", ask: a, after: instead(func() *ledgerpb.GetResponse { return s.get("gone", 0) })},
		{what: "an absent key's proof with this key in it", ask: a, after: file(func(string) string {
			return s.resum(s.get("absent", 0).Proof, func(head string) string { return strings.Replace(head, `{"key":"absent"}`, `{"key":"a"}`, 1) })
		})},
		{what: "that it is absent in another space", ask: a, after: file(func(string) string { return s.file("space:00:a") })},
		{what: "another key's value for an absent one", ask: absent, after: instead(func() *ledgerpb.GetResponse { return s.get("a", 0) })},
		{what: "an absent key's old value", ask: get("b", record.Moment{}), after: instead(func() *ledgerpb.GetResponse { return s.get("gone", 0) })},
		{what: "that nothing is found, without a proof", ask: a, alone: notFound},
		{what: "that a history is not found, without a proof", ask: history, alone: notFound},
		{what: "that the vault is not found", ask: update, alone: notFound},
		{what: "a proof of a record for one of a key", ask: a, after: file(func(string) string { return s.file("record:0") })},
		{what: "another log", ask: a, after: on(func(q *ledgerpb.GetRequest, a *ledgerpb.GetResponse) {
			a.Proof = must(s, s.other.Prove, &ledgerpb.ProveRequest{Vault: "main", Subject: "record:0"}).Proof
		})},
		{what: "another vault", ask: a, before: func(q any) { q.(*ledgerpb.GetRequest).Vault = "second" }},
		{what: "a checkpoint that another key has signed", ask: a, after: file(func(f string) string {
			return checkpoint(f, sign(thief, func(*proof.Checkpoint) {}))
		})},
		{what: "a checkpoint with another size than was signed", ask: a, after: file(func(f string) string {
			return checkpoint(f, func(note string) string { return strings.Replace(note, "\n", "\n1", 1) })
		})},
		{what: "a signed checkpoint of another size over the same tree", ask: a, after: file(func(f string) string {
			return checkpoint(f, sign(s.signer, func(c *proof.Checkpoint) { c.Size++ }))
		})},
		{what: "a signed checkpoint with another root", ask: a, after: file(func(f string) string {
			return checkpoint(f, sign(s.signer, func(c *proof.Checkpoint) { c.Root[0]++ }))
		})},
		{what: "another number of a key's versions", ask: proveQuestion("count:{}"), after: on(func(_ *ledgerpb.ProveRequest, a *ledgerpb.ProveResponse) {
			a.Proof = s.file(`count:{"prefix":"c/"}`)
		})},
		{what: "another op", ask: proveQuestion(fmt.Sprintf(`op:{"seq":%d,"op":7}`, s.wide)), after: on(func(_ *ledgerpb.ProveRequest, a *ledgerpb.ProveResponse) {
			a.Proof = s.file(fmt.Sprintf(`op:{"seq":%d,"op":8}`, s.wide))
		})},
	}
}
