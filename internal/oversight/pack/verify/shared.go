package verify

// The verifier's side of shared batches of events (docs/format.md §31.13).

import (
	"bytes"
	"fmt"
	"io"
	"strings"

	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/retain"
	"graven/internal/oversight/pack/layout"
	"graven/internal/util/iox"
)

// Shares implements [layout.Facts].
func (s *support) Shares(seq uint64, op *record.Op) (keys []retain.DataKey, err error) {
	lines, has := s.shares[layout.SharedFact(seq, op)]
	if !has {
		return nil, fmt.Errorf("it lacks the data keys of the shared batch in record %d, which a package has from version %d on", seq, layout.SharedVersion)
	}
	for _, id := range lines {
		key, err := s.Marker(id)
		if err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// readShared checks the full key and the plaintext of a shared batch, and copies the plaintext to w.
func (t *trail) readShared(s *step, e *entry, w io.Writer) error {
	if t.plan.Version < layout.SharedVersion {
		return wrong(e.File, "it is a shared batch of events, which requires version %d of the format; export it again with Graven 0.6.0 or later", layout.SharedVersion)
	}
	text, err := t.files.readIn(s, e.FullKey())
	if err != nil {
		return err
	}
	key, err := encryption.ParseValueKey(strings.TrimSuffix(string(text), "\n"))
	if err != nil || !key.HasLines() || key.KeyID.Name() != e.Op.Enc || key.Text()+"\n" != string(text) {
		return wrong(e.FullKey(), "it is not the full key of the shared batch in record %d", e.Record)
	}
	var plain bytes.Buffer
	_, size, err := t.files.copyIn(s, e.File, io.MultiWriter(w, iox.KeepFirst(&plain, int64(min(e.Op.Size, maxRow)))))
	if err != nil {
		return err
	}
	if stored := key.Encrypt(plain.Bytes()); size != uint64(plain.Len()) || stored == nil || record.IDOf(stored) != e.Op.Value {
		return wrong(e.File, "it is not the plaintext of the value in record %d, or its value key is wrong", e.Record)
	}
	e.ValueKey = e.FullKey()
	number := 0
	for line := range key.Lines() {
		number++
		if err := e.accountForLine(line); err != nil {
			return wrong(e.File, "line %d: %v", number, err)
		}
	}
	return nil
}

// accountForLine requires that exactly the selected lines are disclosed, except those that are proven to be gone.
func (e *entry) accountForLine(line encryption.Line) (err error) {
	var key retain.DataKey
	if e.Persons != nil {
		if key, err = e.part.support.Marker(line.DataKey); err != nil {
			return fmt.Errorf("%s: %w", e.part.name, err)
		}
	}
	switch selected := e.Discloses(key.Pseudonym); {
	case selected && line.Sealed:
		for _, loss := range retain.Losses {
			if e.part.support.shreds[retain.GoneKey(loss, line.DataKey.String())] > e.Record {
				e.Empty.AddGone(loss)
				return nil
			}
		}
		return fmt.Errorf("its event is hidden, and %s does not prove that the data key %v is erased", e.part.name, line.DataKey)
	case line.Sealed:
		e.Empty.Others++
	case !selected:
		return fmt.Errorf("its event is that of the pseudonym %s, which is not selected", key.Pseudonym)
	}
	return nil
}
