package client_test

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"graven/internal/client"
	"graven/internal/format/record"
	"graven/internal/wire/ledgerpb"
)

// update learns the newest checkpoint, and that there is one.
func update(ctx context.Context, c verifying) (string, error) {
	if err := c.Update(ctx); err != nil {
		return "", err
	}
	known, _ := c.Checkpoint()
	return known.Origin, nil
}

// follow reads six lines from record 3 on.
func follow(ctx context.Context, c verifying) (string, error) {
	var lines []string
	for r, err := range c.Follow(ctx, 3) {
		if err != nil {
			return strings.Join(lines, ""), err
		}
		if lines = append(lines, string(r.Line)+"\n"); len(lines) == followedLines {
			break
		}
	}
	return strings.Join(lines, ""), nil
}

// sizes of both histories.
func (s *scene) sizes() (real, twin uint64) {
	status := &ledgerpb.GetStatusRequest{Vault: "main"}
	return must(s, s.real.GetStatus, status).Size, must(s, s.twin.GetStatus, status).Size
}

// level writes in the shorter history until both have one size, then more in the other one,
// and returns its size.
func (s *scene) level(more int) uint64 {
	write := func() *ledgerpb.CommitRequest {
		return &ledgerpb.CommitRequest{Vault: "main", Ops: []*ledgerpb.Op{{Op: &ledgerpb.Op_Put{Put: &ledgerpb.Put{Key: "level", Value: &ledgerpb.Put_Text{}}}}}}
	}
	for real, twin := s.sizes(); real != twin; real, twin = s.sizes() {
		if (real-twin)%2 != 0 {
			s.t.Errorf("sizes %d and %d cannot become equal by groups of 2 records", real, twin)
			break
		}
		if real < twin {
			must(s, s.real.Commit, write())
		} else {
			must(s, s.twin.Commit, write())
		}
	}
	for range more {
		must(s, s.twin.Commit, write())
	}
	_, twin := s.sizes()
	return twin
}

// twins answers from the other history. alone: only what was asked for, and the proof that the
// log has only grown comes from the real one.
func (s *scene) twins(more int, alone bool) func(q, a any) {
	return func(q, a any) {
		var other proto.Message
		switch q := q.(type) {
		case *ledgerpb.GetRequest:
			s.level(more)
			m := must(s, s.twin.Get, q)
			if alone {
				m.Consistency = ""
			}
			other = m
		case *ledgerpb.ProveRequest:
			s.level(more)
			other = must(s, s.twin.Prove, q)
		case *ledgerpb.CommitRequest:
			s.level(more)
			other = must(s, s.twin.Commit, q)
		case *ledgerpb.ProveConsistencyRequest:
			if alone {
				return
			}
			other = must(s, s.twin.ProveConsistency, q)
		default:
			return
		}
		into := a.(proto.Message)
		proto.Reset(into)
		proto.Merge(into, other)
	}
}

// grown lets the log grow before each answer, so that its checkpoint is a new one.
func (s *scene) grown(q any) {
	if _, ok := q.(*ledgerpb.GetRequest); ok {
		mustCommit(s.t, s.honest, put("more", "1"))
	}
}

func (s *scene) logLies() []lie {
	a := get("a", record.Moment{})
	list := list(record.RangeSubject{Prefix: []byte("c/")})
	// consistency changes the proof that the log has only grown, beside an answer.
	consistency := func(change func(size uint64) string) func(q, a any) {
		return on(func(q *ledgerpb.GetRequest, a *ledgerpb.GetResponse) { a.Consistency = change(q.KnownSize) })
	}
	// asked leaves it out, and changes the one that the client asks for then.
	asked := func(change func(proofs []string) []string) func(q, a any) {
		return func(q, a any) {
			switch a := a.(type) {
			case *ledgerpb.GetResponse:
				a.Consistency = ""
			case *ledgerpb.ProveConsistencyResponse:
				a.Proofs = change(a.Proofs)
			}
		}
	}
	updated := func(change func(proofs []string) []string) func(q, a any) {
		return on(func(_ *ledgerpb.ProveConsistencyRequest, a *ledgerpb.ProveConsistencyResponse) {
			a.Proofs = change(a.Proofs)
		})
	}
	return []lie{
		{what: "another record", ask: proveQuestion("record:2"), after: s.instead("record:4")},
		{what: "a key for a record", ask: proveQuestion("record:2"), after: s.instead("a")},
		{what: "another record in the proof of one", ask: proveQuestion("record:2"), after: on(func(_ *ledgerpb.ProveRequest, a *ledgerpb.ProveResponse) {
			a.Proof = strings.Replace(a.Proof, "index 2\n", "index 3\n", 1)
		})},
		{what: "another size", ask: proveQuestion("size:2"), after: s.instead("size:4")},

		{what: "another history, as long as this one", fork: true, ask: a, after: s.twins(0, false)},
		{what: "another history, longer than this one", fork: true, ask: a, after: s.twins(2, false)},
		{what: "another history, and nothing that shows that it has grown", ask: a, after: s.twins(2, true)},
		{what: "another history, and that this one has grown", ask: a, after: func(q, a any) {
			s.twins(2, true)(q, a)
			consistency(func(size uint64) string { return s.file(fmt.Sprint("size:", size)) })(q, a)
		}},
		{what: "growth from this history, and growth to another one", ask: a, before: func(q any) {
			if _, ok := q.(*ledgerpb.ProveConsistencyRequest); ok {
				s.level(0) // so that each can prove its part
			}
		}, after: func(q, a any) {
			s.twins(2, true)(q, a)
			on(func(q *ledgerpb.ProveConsistencyRequest, a *ledgerpb.ProveConsistencyResponse) {
				a.Proofs[1] = must(s, s.twin.ProveConsistency, q).Proofs[1]
			})(q, a)
		}},
		{what: "a list of another history", fork: true, ask: list, after: s.twins(1, false)},
		{what: "versions of another history", fork: true, ask: history, after: s.twins(0, false)},
		{what: "a receipt of another history", fork: true, ask: commit(func() *client.Tx { return put("d", "mine") }), after: s.twins(1, false)},
		{what: "another history's newest checkpoint", fork: true, ask: update, after: func(q, a any) { s.level(3); s.twins(3, false)(q, a) }},

		{what: "growth that is shown from another size on", ask: a, before: s.grown, after: func(q, a any) {
			consistency(func(size uint64) string { return s.file(fmt.Sprint("size:", size-1)) })(q, a)
			updated(func([]string) []string { return []string{s.file("size:1"), s.file("size:2")} })(q, a)
		}},
		{what: "growth that is shown with rubbish", ask: a, before: s.grown, after: consistency(func(uint64) string { return "yes, it has grown" })},
		{what: "growth of another log", ask: a, before: s.grown, after: consistency(func(uint64) string {
			return must(s, s.other.Prove, &ledgerpb.ProveRequest{Vault: "main", Subject: "size:1"}).Proof
		})},
		{what: "growth with a hash too many", ask: a, before: s.grown, after: consistency(func(size uint64) string {
			return strings.Replace(s.file(fmt.Sprint("size:", size)), "\n\n", "\n"+strings.Repeat("A", 43)+"=\n\n", 1)
		})},
		{what: "growth that nobody shows", ask: a, before: s.grown, after: asked(func([]string) []string { return nil })},
		{what: "growth that is shown for one of two sizes", ask: a, before: s.grown, after: asked(func(p []string) []string { return p[:1] })},
		{what: "growth that is shown in the wrong order", ask: a, before: s.grown, after: asked(func(p []string) []string { slices.Reverse(p); return p })},
		{what: "growth that is shown twice for one size", ask: a, before: s.grown, after: asked(func(p []string) []string { return []string{p[0], p[0]} })},
		{what: "growth to an older checkpoint", ask: a, before: s.grown, after: asked(func([]string) []string { return []string{s.old, s.old} })},
		{what: "an older checkpoint as the newest", ask: update, after: updated(func([]string) []string { return []string{s.old} })},
		{what: "no newest checkpoint", ask: update, after: updated(func([]string) []string { return nil })},
		{what: "two newest checkpoints", ask: update, after: updated(func(p []string) []string { return append(p, s.old) })},
	}
}

func (s *scene) followLies() []lie {
	line := func(change func(m *ledgerpb.FollowResponse)) func(q, a any) {
		return on(func(q *ledgerpb.FollowRequest, m *ledgerpb.FollowResponse) {
			if m.First == q.From { // the first message
				change(m)
			}
		})
	}
	return []lie{
		{what: "a changed record", ask: follow, after: line(func(m *ledgerpb.FollowResponse) {
			m.Records[1] = strings.Replace(m.Records[1], `"time":"2`, `"time":"1`, 1)
		})},
		{what: "a record less", ask: follow, after: line(func(m *ledgerpb.FollowResponse) { m.Records = slices.Delete(m.Records, 1, 2) })},
		{what: "a record twice", ask: follow, after: line(func(m *ledgerpb.FollowResponse) { m.Records = slices.Insert(m.Records, 1, m.Records[0]) })},
		{what: "two records in the wrong order", ask: follow, after: line(func(m *ledgerpb.FollowResponse) { m.Records[0], m.Records[1] = m.Records[1], m.Records[0] })},
		{what: "a record that was made up", ask: follow, after: line(func(m *ledgerpb.FollowResponse) { m.Records = append(m.Records, m.Records[0]) })},
		{what: "records from later on", ask: follow, after: line(func(m *ledgerpb.FollowResponse) { m.First++ })},
		{what: "another edge of the tree", ask: follow, after: line(func(m *ledgerpb.FollowResponse) { m.Edge[0] = strings.Repeat("A", 43) + "=" })},
		{what: "no edge", ask: follow, after: line(func(m *ledgerpb.FollowResponse) { m.Edge = nil })},
		{what: "an edge with a hash too many", ask: follow, after: line(func(m *ledgerpb.FollowResponse) { m.Edge = append(m.Edge, m.Edge[0]) })},
		{what: "an edge of no hashes", ask: follow, after: line(func(m *ledgerpb.FollowResponse) { m.Edge[0] = "hash" })},
		{what: "records without a proof", ask: follow, after: line(func(m *ledgerpb.FollowResponse) { m.Proof = "" })},
		{what: "records with a proof of another size", ask: follow, after: line(func(m *ledgerpb.FollowResponse) { m.Proof = s.file("size:4") })},
		{what: "records under an older checkpoint", ask: follow, after: line(func(m *ledgerpb.FollowResponse) { m.Records, m.Proof = m.Records[:1], s.old })},
		{what: "a stream that goes back", ask: follow, after: s.back()},
		{what: "a stream that ends as if that were all", ask: follow, other: true, after: line(func(m *ledgerpb.FollowResponse) { m.Proof = quietEnd })},
		{what: "records of another history", fork: true, ask: follow, after: func(q, a any) {
			s.twins(0, false)(q, a)
			line(func(m *ledgerpb.FollowResponse) {
				s.level(1)
				size := m.First + uint64(len(m.Records))
				m.Proof = must(s, s.twin.Prove, &ledgerpb.ProveRequest{Vault: "main", Subject: fmt.Sprint("size:", size)}).Proof
			})(q, a)
		}},
	}
}

// back sends two lines, and then the same again.
func (s *scene) back() func(q, a any) {
	return on(func(q *ledgerpb.FollowRequest, m *ledgerpb.FollowResponse) {
		if m.First > q.From { // the second message
			m.First = q.From
			return
		}
		m.Records, m.Proof = m.Records[:2], s.file("size:5")
		mustCommit(s.t, s.honest, put("more", "1")) // and so there is a second one
	})
}
