package proof

import (
	"bytes"
	"fmt"
)

// RecordedVersion is a version of a key with the line of the transaction that wrote it.
type RecordedVersion struct {
	Version
	Record []byte
}

// HistoryPage joins proofs to a part of a key's history, for which the proof of all versions may be too large. key is
// a [Present], an [Absent] or a [Past]. ops are [OpProven] under the same checkpoint: first the op that wrote that
// version, then that of each version before it, as far as the page goes.
//
// The result has the newest version first, and shows of these versions what a [History] does. It is empty if the key
// had no version. Errors match [ErrProof], or [ErrDamaged] if the log has signed impossible links.
func HistoryPage(key *Result, ops []*Result) ([]RecordedVersion, error) {
	var stored []byte
	var newest Version
	var created uint64
	switch c := key.claim.(type) {
	case Present:
		stored = append([]byte{c.Space}, c.Key...)
		newest, created = Version{Seq: c.Seq, N: c.N, Op: c.Op}, c.Created
	case Absent:
		stored = append([]byte{c.Space}, c.Key...)
		newest, created = Version{Seq: c.Seq, N: c.N, Op: c.Op}, c.Created
	case Past:
		stored = append([]byte{c.Space}, c.Key...)
		newest, created = c.Version, key.created
	default:
		return nil, fmt.Errorf("%w: a page of a history begins with the proof of a key, not of %s", ErrProof, key.Subject())
	}
	if newest.N > 0 && len(ops) == 0 {
		return nil, fmt.Errorf("%w: the page of a history lacks version %d", ErrProof, newest.N)
	}
	page := make([]RecordedVersion, len(ops))
	seq, n := newest.Seq, newest.N
	for i, r := range ops {
		c, isOp := r.claim.(OpProven)
		switch {
		case n == 0:
			return nil, fmt.Errorf("%w: the page of a history continues before version 1", ErrProof)
		case !isOp || !c.Op.Kind.WritesKey() || !bytes.Equal(c.Op.StoredKey(), stored):
			return nil, fmt.Errorf("%w: %s is not a version of the key", ErrProof, r.Subject())
		case r.checkpoint.Origin != key.checkpoint.Origin || r.checkpoint.Size != key.checkpoint.Size || r.checkpoint.Root != key.checkpoint.Root:
			return nil, fmt.Errorf("%w: %s is proven under another checkpoint than the key", ErrProof, r.Subject())
		case c.Seq != seq || c.Op.N != n:
			return nil, fmt.Errorf("%w: the page has version %d in record %d, expected version %d in record %d", ErrProof, c.Op.N, c.Seq, n, seq)
		case i == 0 && !bytes.Equal(c.Line, newest.Op):
			return nil, fmt.Errorf("%w: record %d has another op than the proof of the key", ErrProof, seq)
		case n == 1 && seq != created:
			return nil, fmt.Errorf("%w %d: it wrote version 1, but the state says that record %d did", ErrDamaged, seq, created)
		}
		page[i] = RecordedVersion{versionOf(&c.Op, seq, c.Line), r.txLine}
		if err := checkOlder(page[i].Version, created); err != nil {
			return nil, err
		}
		seq, n = c.Op.Prev, n-1
	}
	return page, nil
}
