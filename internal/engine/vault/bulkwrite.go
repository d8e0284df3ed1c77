package vault

import (
	"bytes"
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/util/hashpair"
)

// Grow makes room for n more ops, so that adding them allocates less. It is optional.
func (t *Tx) Grow(n int) {
	t.ops, t.contents, t.absentOK = slices.Grow(t.ops, n), slices.Grow(t.contents, n), slices.Grow(t.absentOK, n)
}

// BytesOfEach returns a function that is [Bytes] for value(i), where i is below n. It is for calls in the order of i, and
// hashes the next few values together.
func BytesOfEach(n int, value func(i int) []byte) func(i int) Content {
	const together = 64
	var ids []record.ID
	from := 0
	return func(i int) Content {
		b := value(i)
		if n < ledger.MinBulk || len(b) == 0 {
			return Bytes(b)
		}
		if i < from || i >= from+len(ids) {
			from, ids = i, slices.Grow(ids[:0], together)[:min(together, n-i)]
			hashpair.Sums(ids, nil, func(k int) []byte { return value(from + k) })
		}
		return hashed(b, ids[i-from])
	}
}

// keep returns a copy of a key. The keys of a large transaction share their memory.
func (t *Tx) keep(key []byte) []byte {
	const chunk = 8 << 10
	if len(t.ops) < ledger.MinBulk || len(key) == 0 {
		return bytes.Clone(key)
	}
	if cap(t.keys)-len(t.keys) < len(key) {
		t.keys = make([]byte, 0, max(chunk, len(key)))
	}
	from := len(t.keys)
	t.keys = append(t.keys, key...)
	return t.keys[from:len(t.keys):len(t.keys)]
}

// markAbsent sets r.absent for most new values of a large transaction. It asks memory and each
// filter about all values in turn, which is several times faster than a lookup for each value.
func (v *Vault) markAbsent(r *Request) {
	if len(r.Contents) < ledger.MinBulk {
		return
	}
	ids, at := make([]record.ID, 0, len(r.Contents)), make([]int, 0, len(r.Contents))
	for i := range r.Contents {
		if c := &r.Contents[i]; c.bytes != nil && !r.Contents.repeats(i) {
			ids, at = append(ids, c.id), append(at, i)
		}
	}
	may := make([]bool, len(ids))
	v.ledger.Blocks.MarkInMemory(v.ledger.ClassName(r.class), ids, may) // first: what leaves memory meanwhile is in the index
	v.ledger.Index.MarkArtifacts(ids, may)
	for k, i := range at {
		r.absent[i] = !may[k]
	}
}
