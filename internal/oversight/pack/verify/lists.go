package verify

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"

	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/state"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/batch"
	"graven/internal/oversight/pack/layout"
)

// A version is what the trail shows of a key, and what a list or the next version says of it.
type version struct {
	stored []byte // the key with its space
	n, seq uint64
	latest bool
	digest merkle.Hash // of the op line
}

func (c *checker) digestOf(v version) [sha256.Size]byte {
	text := append(make([]byte, 0, 256), c.versions.seed[:]...)
	text = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(text, v.n), v.seq)
	switch {
	case !v.latest:
		text = append(text, 0)
	case c.report.Position < c.report.Commit: // a later version may name it, and has no digest of it
		text = append(text, 1)
	default:
		text = append(append(text, 2), v.digest[:]...)
	}
	return sha256.Sum256(append(text, v.stored...))
}

// named takes note that a list or a later version names a version. current is whether none lies between that version
// and the position.
func (c *checker) named(in *tally, v version, current bool) {
	v.latest = current && v.seq <= c.report.Position && !c.plan.Retired(v.stored[0], v.stored[1:])
	digest := c.digestOf(v)
	in.remove(digest[:])
}

// listWork is about how many bytes of SHA256SUMS are verified in the time of one list.
const listWork = 20_000

// errCovered ends the reading of lists. Only they tell how many there must be.
var errCovered = errors.New("the lists cover all ranges")

// lists verifies that the list proofs cover the ranges of the plan without a gap.
type lists struct {
	*checker
	left []layout.Range // the ranges that are not covered yet
	from []byte         // where the next list must begin
}

func (c *checker) readLists() error {
	if len(c.plan.Ranges) == 0 {
		return nil
	}
	l := &lists{checker: c, left: c.plan.Ranges, from: c.plan.Ranges[0].From}
	err := batch.Run(c.ctx, proofMemory, func(q *queue) (err error) {
		for number := uint64(1); err == nil; number++ {
			name := layout.ListFile(number)
			err = q.Add(c.files.proofBytes(name), func(s *step) error { return l.read(s, name) })
			if err == nil && number >= c.report.Lists {
				err = q.Flush()
			}
		}
		return err
	})
	if errors.Is(err, errCovered) {
		return nil
	}
	return err
}

// read is the task that verifies a list, and tallies its versions.
func (l *lists) read(s *step, name string) error {
	file, err := l.files.readIn(s, name)
	if err != nil {
		return err
	}
	result, err := l.verifier.Verify(file)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	s.Then(func() error { return l.checkList(name, result, l.left[0], l.from) })
	list, is := result.Claim().(proof.Listed)
	if !is { // checkList refuses it
		return nil
	}
	var named tally
	r := layout.Range{Space: list.Subject.Space, From: list.Subject.From, To: list.Subject.To}
	s.Then(func() error {
		if !l.left[0].Borders(r) {
			return nil
		}
		return l.plan.DiscloseList(file)
	})
	for _, e := range list.Entries {
		l.named(&named, version{stored: append([]byte{r.Space}, e.Key...), n: e.N, seq: e.Seq, digest: record.OpDigest(e.Op)}, true)
	}
	if err := l.nameDeleted(&named, file, r); err != nil {
		return err
	}
	s.Then(func() error { return l.advance(r.To, named) })
	return nil
}

// advance counts a list that ends at a key.
func (l *lists) advance(to []byte, named tally) error {
	l.counts.Lists++
	l.files.done += listWork
	l.versions.merge(named)
	switch {
	case !bytes.Equal(to, l.left[0].To):
		l.from = to
	case len(l.left) == 1:
		return errCovered
	default:
		l.left, l.from = l.left[1:], l.left[1].From
	}
	return nil
}

// checkList requires that a verified proof lists a range from a key on.
func (c *checker) checkList(name string, result *proof.Result, r layout.Range, from []byte) error {
	list, is := result.Claim().(proof.Listed)
	expected := record.RangeSubject{Space: r.Space, From: from, To: list.Subject.To}
	if c.report.Commit+1 != c.report.Checkpoint.Size {
		expected.At = c.report.Commit
	}
	to := expected.To
	inside := bytes.Equal(to, r.To) || bytes.Compare(from, to) < 0 && r.Holds(r.Space, to)
	if !is || list.Subject.Format() != expected.Format() || !inside {
		return wrong(name, "it proves %.300q, which does not continue the selection at the key %.300q of space %02x", result.Subject(), from, r.Space)
	}
	commit, _ := result.Commit()
	if result.Checkpoint() != c.report.Checkpoint || commit.Seq != c.report.Commit || !commit.Time.Equal(c.report.Time) {
		return wrong(name, "its checkpoint, commit or time is not the one in %s", pack.ReportFile)
	}
	c.result.Proof = result
	return nil
}

// nameDeleted reads the leaves of the deleted keys from a verified list proof, whose claim has only their keys.
func (c *checker) nameDeleted(in *tally, file []byte, r layout.Range) error {
	for line := range bytes.Lines(file) {
		if bytes.HasPrefix(line, []byte("commit ")) {
			break
		}
		text, is := bytes.CutPrefix(line, []byte("leaf "))
		if !is {
			continue
		}
		raw, err := base64.StdEncoding.AppendDecode(nil, text[:len(text)-1])
		if err != nil {
			return err
		}
		leaf, err := state.ParseLeaf(raw)
		if err != nil {
			return err
		}
		if r.Holds(leaf.Key[0], leaf.Key[1:]) {
			c.named(in, version{stored: leaf.Key, n: leaf.N, seq: leaf.Seq, digest: leaf.Digest}, true)
		}
	}
	return nil
}
