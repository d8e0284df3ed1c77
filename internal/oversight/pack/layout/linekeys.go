package layout

import (
	"bytes"
	"fmt"

	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/retain"
)

// LineKeys is what the fact of a shared batch says: the data key of each line (docs/format.md §58.2).
type LineKeys []encryption.KeyID

// SharedFact returns the key of the fact about a shared batch in record seq.
func SharedFact(seq uint64, op *record.Op) string {
	key, _ := retain.SharedFact(seq, op.Value, nil)
	return key
}

// ParseLineKeys reads ids that are separated by sep.
func ParseLineKeys(text []byte, sep string) (keys LineKeys, err error) {
	for word := range bytes.SplitSeq(bytes.TrimSuffix(text, []byte(sep)), []byte(sep)) {
		id, err := encryption.ParseKeyID(string(word))
		if err != nil || len(keys) == encryption.MaxLines {
			return nil, fmt.Errorf("expected the ids of 1 to %d data keys", encryption.MaxLines)
		}
		keys = append(keys, id)
	}
	return keys, nil
}

// append adds the ids with sep between them, and a line feed.
func (keys LineKeys) append(dst []byte, sep string) []byte {
	for i, id := range keys {
		if i > 0 {
			dst = append(dst, sep...)
		}
		dst = append(dst, id.String()...)
	}
	return append(dst, '\n')
}

// ID returns that of the fact's value.
func (keys LineKeys) ID() record.ID { return record.IDOf(keys.append(nil, "\n")) }
