package immudb

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"graven/internal/format/merkle"
)

// ErrAltered means that the source's answers contradict its hash chain, or a state that is known from earlier.
var ErrAltered = errors.New("the source failed verification")

func altered(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrAltered, fmt.Sprintf(format, args...))
}

// emptyHash is the hash of an empty value, and the accumulated hash before the first transaction.
var emptyHash = Hash(sha256.Sum256(nil))

// The first byte of an entry's key says which part of immudb wrote it.
const (
	spaceKeys = iota
	spaceSets
	spaceSQL
	spaceDocuments
)

// header is the header of a transaction, as the REST API has it.
type header struct {
	ID       uint64 `json:"id,string"`
	Previous []byte `json:"prevAlh"`
	Time     int64  `json:"ts,string"`
	Count    int    `json:"nentries"`
	Root     []byte `json:"eH"`
	LinkedTx uint64 `json:"blTxId,string"`
	Linked   []byte `json:"blRoot"`
	Version  int    `json:"version"`
	Metadata struct {
		TruncatedTo uint64 `json:"truncatedTxID,string,omitempty"`
		Extra       []byte `json:"extra,omitempty"`
	} `json:"metadata,omitzero"`
}

// entry is an entry of a transaction, as the REST API has it.
type entry struct {
	Key      []byte   `json:"key"`
	Digest   []byte   `json:"hValue"`
	Metadata metadata `json:"metadata,omitzero"`
	Value    []byte   `json:"value,omitempty"` // empty also if the server did not send it
}

type metadata struct {
	Deleted    bool        `json:"deleted,omitempty"`
	Expiration *expiration `json:"expiration,omitempty"`
	Unindexed  bool        `json:"nonIndexable,omitempty"`
}

type expiration struct {
	At int64 `json:"expiresAt,string"`
}

type transaction struct {
	Header  header  `json:"header"`
	Entries []entry `json:"entries"`

	hash Hash // the accumulated hash; verify sets it
	// withheld says why the server sent no values for the whole transaction: [Truncated], or [Unreadable] if they are
	// too large for one answer. It may still send them one by one.
	withheld Outcome
}

// loaded reports whether e.Value is the entry's value.
func (e *entry) loaded() bool { return len(e.Value) > 0 || Hash(e.Digest) == emptyHash }

// matches reports whether the chain commits to value as the value of e.
func (e *entry) matches(value []byte) bool { return sha256.Sum256(value) == Hash(e.Digest) }

func appendSized(b, field []byte) []byte {
	return append(binary.BigEndian.AppendUint16(b, uint16(len(field))), field...)
}

func (m metadata) encode() (b []byte) {
	if m.Deleted {
		b = append(b, 0)
	}
	if m.Expiration != nil {
		b = binary.BigEndian.AppendUint64(append(b, 1), uint64(m.Expiration.At))
	}
	if m.Unindexed {
		b = append(b, 2)
	}
	return b
}

func (h *header) encodeMetadata() (b []byte) {
	if h.Metadata.TruncatedTo > 0 {
		b = binary.BigEndian.AppendUint64(append(b, 0), h.Metadata.TruncatedTo)
	}
	if len(h.Metadata.Extra) > 0 {
		b = appendSized(append(b, 1), h.Metadata.Extra)
	}
	return b
}

// verify checks the values against their digests and the entries against the header, and computes t.hash.
func (t *transaction) verify() error {
	h := &t.Header
	if h.Version != 0 && h.Version != 1 {
		return fmt.Errorf("transaction %d has header version %d, and only 0 and 1 are known; use a newer version of Graven", h.ID, h.Version)
	}
	if len(t.Entries) != h.Count {
		return altered("transaction %d has %d entries, but its header counts %d", h.ID, len(t.Entries), h.Count)
	}
	// What does not fit its field in the hashed bytes would not be covered by the hash.
	extra := h.encodeMetadata()
	if len(h.Previous) != sha256.Size || len(h.Root) != sha256.Size || len(h.Linked) != sha256.Size || len(extra) > math.MaxUint16 ||
		h.Version == 0 && (len(extra) > 0 || h.Count > math.MaxUint16) {
		return altered("the header of transaction %d is malformed", h.ID)
	}
	var tree merkle.Tree
	for i := range t.Entries {
		digest, err := t.Entries[i].digest(h)
		if err != nil {
			return err
		}
		tree.Append(merkle.LeafHash(digest[:]))
	}
	if root := tree.Root(); Hash(root) != Hash(h.Root) {
		return altered("the entries of transaction %d have the root %x, but its header has %x", h.ID, root[:], h.Root)
	}

	b := binary.BigEndian.AppendUint64(nil, uint64(h.Time))
	b = binary.BigEndian.AppendUint16(b, uint16(h.Version))
	if h.Version == 0 {
		b = binary.BigEndian.AppendUint16(b, uint16(h.Count))
	} else {
		b = binary.BigEndian.AppendUint32(appendSized(b, extra), uint32(h.Count))
	}
	b = binary.BigEndian.AppendUint64(append(b, h.Root...), h.LinkedTx)
	inner := sha256.Sum256(append(b, h.Linked...))
	b = append(binary.BigEndian.AppendUint64(nil, h.ID), h.Previous...)
	t.hash = sha256.Sum256(append(b, inner[:]...))
	return nil
}

func (e *entry) digest(h *header) (Hash, error) {
	flags := e.Metadata.encode()
	if len(e.Key) == 0 || len(e.Key) > math.MaxUint16 || len(e.Digest) != sha256.Size || h.Version == 0 && len(flags) > 0 {
		return Hash{}, altered("an entry of transaction %d is malformed", h.ID)
	}
	if len(e.Value) > 0 && !e.matches(e.Value) {
		return Hash{}, wrongValue(h.ID, e)
	}
	var b []byte
	if h.Version == 0 {
		b = append(b, e.Key...)
	} else {
		b = appendSized(appendSized(b, flags), e.Key)
	}
	return sha256.Sum256(append(b, e.Digest...)), nil
}

func wrongValue(tx uint64, e *entry) error {
	return altered("the value of %.100q in transaction %d does not have the hash %x", e.Key[1:], tx, e.Digest)
}
