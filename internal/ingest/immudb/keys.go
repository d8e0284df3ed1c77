package immudb

import (
	"context"
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/ingest"
	"graven/internal/maintenance/filing"
)

// Keys is the part of a vault that holds keys.
type Keys interface {
	// Refresh makes the other methods see all that has been committed so far.
	Refresh(ctx context.Context) error
	// Any reports whether a key with the prefix has a value.
	Any(prefix []byte) (bool, error)
	// Seq returns the record that wrote a key's value, or 0 if it has none. If at is not 0, it looks at that record.
	Seq(key []byte, at uint64) (uint64, error)
	// Read returns a key's value and the record that wrote it, or 0 if it has none. With an [*ErasedError] it still
	// returns the record.
	Read(key []byte) (value []byte, seq uint64, err error)
	// Commit makes the writes one transaction. If a condition fails, the error matches [base.ErrConflict].
	Commit(ctx context.Context, writes []Write) (seq uint64, err error)
}

// Write is a put or a delete. A delete succeeds also if the key is absent.
type Write struct {
	Key    []byte
	Value  []byte
	Type   string
	Delete bool
	If     record.Cond
}

const (
	// maxKeyBytes leaves room for the last value, and for the cursor.
	maxKeyBytes = vault.MaxInline - 16<<20
	// maxRemembered bounds the memory for keyWriter.written.
	maxRemembered = 1 << 15
	// maxAttempts bounds the commits of one transaction while other writers keep changing its keys.
	maxAttempts = 5
)

// keyWriter commits everything except SQL.
type keyWriter struct {
	Keys
	source    *Source
	names     layout
	overwrite bool
	bindings  filing.Rules
	warn      func(format string, args ...any)
	cursorSeq uint64 // the record that wrote the cursor; 0 if there is none
	crowded   bool   // this is the first run, and there are keys under the prefix already
	// written has the records that wrote recent keys. It saves a lookup for the condition of their next write.
	written map[string]uint64
}

func openKeys(ctx context.Context, source *Source, o Options) (*keyWriter, *cursor, error) {
	w := &keyWriter{Keys: o.Keys, source: source, names: layout(o.Prefix), overwrite: o.Overwrite, written: map[string]uint64{}}
	if err := w.Refresh(ctx); err != nil {
		return nil, nil, err
	}
	c := &cursor{Totals: Counts{}}
	text, seq, err := w.Read(w.names.cursor())
	if w.cursorSeq = seq; err == nil && seq > 0 {
		err = decodeStored(fmt.Sprintf("key %q", w.names.cursor()), text, c)
	} else if err == nil {
		w.crowded, err = w.Any([]byte(o.Prefix))
	} else if erased, is := errors.AsType[*ErasedError](err); is && c.readPosition(erased.Type) {
		err = nil
	}
	return w, c, err
}

// survey finds keys that are in the way before the first run writes anything, while another prefix can still be chosen.
// It also finds those that their binding would refuse.
func (w *keyWriter) survey(t *transaction) error {
	for i := range t.Entries {
		if e := &t.Entries[i]; e.Key[0] == spaceKeys {
			key, _ := w.names.key(e)
			if b := w.bindings.Binding(key); b.NeedsSubject() && b.SubjectIn(key) == "" {
				return ingest.Errorf(base.ErrDenied, "Bind the prefix with a --subject-segment that all its keys have, or without a subject.",
					"%v, but key %q of transaction %d of the source has none", b.Binding, keyText(key), t.Header.ID)
			}
			if !w.crowded || w.overwrite {
				continue
			}
			if _, _, err := w.lookup(key, t); err != nil {
				return err
			}
		}
	}
	return nil
}

// lookup returns the record that wrote a key's value, and whether it came from elsewhere. A record of this import is
// one that also wrote the cursor.
func (w *keyWriter) lookup(key []byte, t *transaction) (seq uint64, foreign bool, err error) {
	if seq, err = w.Seq(key, 0); err != nil || seq == 0 {
		return 0, false, err
	}
	cursorSeq, err := w.Seq(w.names.cursor(), seq)
	if foreign = cursorSeq != seq; err == nil && foreign && !w.overwrite {
		err = fmt.Errorf("%w: transaction %d of the source writes key %q, whose value from record %d did not come from this source; "+
			"import under another --prefix, or replace such values with --overwrite", ErrOccupied, t.Header.ID, keyText(key), seq)
	}
	return seq, foreign, err
}

func unchangedSince(seq uint64) record.Cond {
	if seq == 0 {
		return record.Cond{Kind: record.Absent}
	}
	return record.Cond{Kind: record.AtSeq, Seq: seq}
}

// commit takes entries of t from c.First on, adds them to c, and commits them with it.
func (w *keyWriter) commit(ctx context.Context, t *transaction, c *cursor, totals Counts) error {
	var writes []Write
	var origins []int // for each write, its index in c.Entries
	size := 0
	for _, e := range t.Entries[c.First:] {
		if e.Key[0] == spaceSQL || size >= maxKeyBytes || len(writes) == record.MaxOps-2 { // the cursor and a reason follow
			break
		}
		item := evidence{entry: e}
		write, err := w.translate(ctx, t, &item)
		if err != nil {
			return err
		}
		if write.Key != nil {
			write.If = unchangedSince(w.written[string(write.Key)])
			writes, origins = append(writes, write), append(origins, len(c.Entries))
		}
		if w.bindings.Binding(write.Key).Encrypted { // an erasure of the key would not reach the cursor
			item.Value = nil
		}
		c.Entries = append(c.Entries, item)
		size += len(write.Value) + 2*len(item.Value) // base64 in the cursor
	}
	mediaType := cursorType
	if w.bindings.Binding(w.names.cursor()).Class != "" {
		mediaType = c.typeWithPosition()
	}
	for attempt := 1; ; attempt++ {
		text, err := c.encode(totals)
		if err != nil {
			return err
		}
		seq, err := w.Commit(ctx, append(writes, Write{Key: w.names.cursor(), Value: text, Type: mediaType, If: unchangedSince(w.cursorSeq)}))
		if err == nil {
			w.remember(writes, seq)
			return nil
		}
		if !errors.Is(err, base.ErrConflict) || attempt == maxAttempts {
			return fmt.Errorf("importing transaction %d: %w", t.Header.ID, err)
		}
		if err := w.checkCursor(ctx); err != nil {
			return err
		}
		for i := range writes {
			seq, foreign, err := w.lookup(writes[i].Key, t)
			if err != nil {
				return err
			}
			if seq > 0 && !writes[i].Delete {
				w.overErased(writes[i].Key)
			}
			if writes[i].If = unchangedSince(seq); foreign {
				c.Entries[origins[i]].note(Overwritten)
			}
		}
	}
}

func (w *keyWriter) checkCursor(ctx context.Context) error {
	if err := w.Refresh(ctx); err != nil {
		return err
	}
	seq, err := w.Seq(w.names.cursor(), 0)
	if err == nil && seq != w.cursorSeq {
		return errOvertaken
	}
	return err
}

var errOvertaken = fmt.Errorf("%w: the cursor has moved, probably because another graven ingest is importing under the same prefix; "+
	"run the command again when it has ended", ErrOccupied)

func (w *keyWriter) remember(writes []Write, seq uint64) {
	if w.cursorSeq = seq; len(w.written) > maxRemembered {
		clear(w.written)
	}
	for _, write := range writes {
		if write.Delete {
			delete(w.written, string(write.Key))
		} else {
			w.written[string(write.Key)] = seq
		}
	}
}
