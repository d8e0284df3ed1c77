package verify

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash"

	"graven/audit/pack"
	"graven/audit/pack/internal/layout"
	"graven/merkle"
	"graven/proof"
	"graven/record"
	"graven/state"
)

// A version is what the trail shows of a key, and what a list or the next version says of it.
type version struct {
	stored []byte // the key with its space
	n, seq uint64
	latest bool
	digest merkle.Hash // of the op line
}

func (c *checker) element(v version) hash.Hash {
	h := c.versions.element()
	text := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(make([]byte, 0, 64+len(v.stored)), v.n), v.seq)
	switch {
	case !v.latest:
		text = append(text, 0)
	case c.report.Position < c.report.Commit: // a later version may name it, and has no digest of it
		text = append(text, 1)
	default:
		text = append(append(text, 2), v.digest[:]...)
	}
	h.Write(append(text, v.stored...))
	return h
}

// named takes note that a list or a later version names a version. current is whether none lies between that version
// and the position.
func (c *checker) named(v version, current bool) {
	v.latest = current && v.seq <= c.report.Position && !c.plan.Retired(v.stored[0], v.stored[1:])
	c.versions.remove(c.element(v))
}

// readLists verifies that the list proofs cover the ranges of the plan without a gap.
func (c *checker) readLists() error {
	for _, r := range c.plan.Ranges {
		for from := r.From; ; {
			c.counts.Lists++
			to, err := c.readList(layout.ListFile(c.counts.Lists), r, from)
			if err != nil {
				return err
			}
			if bytes.Equal(to, r.To) {
				break
			}
			from = to
		}
	}
	return nil
}

// readList verifies the list of a range from a key on, and returns where it ends.
func (c *checker) readList(name string, r layout.Range, from []byte) (to []byte, err error) {
	file, err := c.files.read(name, proof.MaxFile)
	if err != nil {
		return nil, err
	}
	result, err := c.verifier.Verify(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	list, is := result.Claim().(proof.Listed)
	expected := record.RangeSubject{Space: r.Space, From: from, To: list.Subject.To}
	if c.report.Commit+1 != c.report.Checkpoint.Size {
		expected.At = c.report.Commit
	}
	to = expected.To
	inside := bytes.Equal(to, r.To) || bytes.Compare(from, to) < 0 && r.Holds(r.Space, to)
	if !is || list.Subject.Format() != expected.Format() || !inside {
		return nil, wrong(name, "it proves %.300q, which does not continue the selection at the key %.300q of space %02x", result.Subject(), from, r.Space)
	}
	commit, _ := result.Commit()
	if result.Checkpoint() != c.report.Checkpoint || commit.Seq != c.report.Commit || !commit.Time.Equal(c.report.Time) {
		return nil, wrong(name, "its checkpoint, commit or time is not the one in %s", pack.ReportFile)
	}
	c.result.Proof = result
	for _, e := range list.Entries {
		c.named(version{stored: append([]byte{r.Space}, e.Key...), n: e.N, seq: e.Seq, digest: record.OpDigest(e.Op)}, true)
	}
	return to, c.nameDeleted(file, layout.Range{Space: r.Space, From: from, To: to})
}

// nameDeleted reads the leaves of the deleted keys from a verified list proof, whose claim has only their keys.
func (c *checker) nameDeleted(file []byte, r layout.Range) error {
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
			c.named(version{stored: leaf.Key, n: leaf.N, seq: leaf.Seq, digest: leaf.Digest}, true)
		}
	}
	return nil
}
