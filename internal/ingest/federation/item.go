package federation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/format/proof"
	"graven/internal/format/proof/custody"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/lanes"
)

var (
	errName     error = &kindError{fmt.Sprintf("the name of the copy must have 1 to %d bytes", record.MaxKey), base.ErrLimit}
	errReserved error = &kindError{"only a merge writes the keys that begin with " + lanes.Prefix + "; give the copy another name", base.ErrInvalid}
	errRefused  error = &kindError{"your vault refuses a new version", base.ErrDenied}
	errShared   error = &kindError{"a shared batch of events cannot be copied with its proof; fetch it as a reference, or export the stream", base.ErrInvalid}
)

// HistoryError means that the source no longer has the history from which a key was fetched. It matches [client.ErrLie].
type HistoryError struct {
	// Key is the local key whose custody record has the checkpoint Known.
	Key   []byte
	Known []byte
	// Proof shows another root for the size of Known. It is nil if the log is now shorter than that.
	Proof []byte
}

func (e *HistoryError) Error() string {
	if e.Proof == nil {
		return fmt.Sprintf("the log is shorter than when %q was fetched from it", e.Key)
	}
	return fmt.Sprintf("the log has signed two histories: it has changed the one from which %q was fetched", e.Key)
}

// Is reports whether target is [client.ErrLie].
func (e *HistoryError) Is(target error) bool { return target == client.ErrLie }

// item is one key on its way.
type item struct {
	Outcome
	at     uint64 // the position of the list that has the key; 0 for a single key
	writes []Write
	// keepsValue is set if the copy only moves to another class, which must not turn it into a reference.
	keepsValue bool
}

func (it *item) discard() {
	for _, w := range it.writes {
		w.Value.Discard()
	}
	it.writes = nil
}

// prepare decides what to do with a key, and stages what is to be written.
func (f *Fetch) prepare(ctx context.Context, it *item) error {
	if len(it.As) == 0 || len(it.As) > record.MaxKey {
		return errName
	}
	if lanes.Reserved(it.As) {
		return errReserved
	}
	cond, err := f.condition(ctx, it)
	if err != nil || it.Unchanged {
		return err
	}
	chain, err := f.chainOf(ctx, it)
	if errors.Is(err, errKeyChanged) {
		if err = f.Source.Update(ctx); err == nil {
			chain, err = f.chainOf(ctx, it)
		}
	}
	if err != nil {
		return fromSource(err)
	}
	holdings, err := inspect(chain)
	if err != nil {
		return err
	}
	last := len(chain) - 1
	it.Reference = f.Reference && !it.keepsValue || it.Version.Type == custody.ReferenceType
	// A reference needs the value only to connect links that encryption separates.
	readsValue := !it.Reference || !holdings[last].Reference && custody.NeedsValue(holdings)
	if readsValue && it.Version.Enc != "" && events.IsShared(it.Version.Type) {
		return errShared
	}
	if it.Version.Enc != "" && (readsValue || last > 0) && !f.Decrypt && !f.Rules.Binding(it.As).Encrypted {
		return ErrEncrypted
	}
	if readsValue {
		if err := f.readValue(ctx, it, &chain[last], holdings[:last], cond); err != nil {
			return err
		}
	}
	staged, err := f.Writer.Stage(ctx, it.As, bytes.NewReader(chain.Encode()))
	if err != nil {
		return err
	}
	w := Write{Value: staged, Type: custody.RecordType(it.As)}
	if it.Reference {
		w = Write{Key: it.As, Value: staged, Type: custody.ReferenceType, If: cond}
	}
	it.writes = append(it.writes, w)
	return nil
}

// condition looks at the local key. It returns the condition for replacing it, or marks the item as unchanged.
func (f *Fetch) condition(ctx context.Context, it *item) (*record.Cond, error) {
	local, _, err := f.into.lookup(ctx, it.As)
	if errors.Is(err, base.ErrNotFound) {
		if b := f.Rules.Binding(it.As); b.SubjectSegment != 0 && b.SubjectIn(it.As) == "" { // it must not stop the other keys
			return nil, fmt.Errorf("%w: %v, but the name of the copy has no such segment", errRefused, b.Binding)
		}
		return &record.Cond{Kind: record.Absent}, nil
	}
	if err != nil {
		return nil, err
	}
	earlier, err := f.fetchedBefore(ctx, it, local)
	filed := true
	if earlier != nil && f.Examine != nil {
		filed, err = f.Examine(it.As, local.Seq)
	}
	switch erased := errors.Is(err, retention.ErrErased) || errors.Is(err, client.ErrUnproven); {
	case erased && !f.Overwrite: // a fetch must not bring it back unasked
		return nil, fmt.Errorf("your copy: %w", err)
	case err != nil && !erased:
		return nil, err
	case earlier == nil && !f.Overwrite:
		return nil, ErrExists
	}
	if earlier != nil {
		was := earlier[len(earlier)-1]
		if err := f.checkHistory(ctx, it.As, &was); err != nil {
			return nil, fromSource(err)
		}
		reference := local.Type == custody.ReferenceType
		same := was.Value == it.Version.Value && was.Type == it.Version.Type
		suffices := !reference || f.Reference || was.Reference
		it.keepsValue = same && !reference && err == nil
		if same && suffices && filed {
			it.Unchanged, it.Seq, it.Reference = true, local.Seq, reference
			return nil, nil
		}
	}
	// One write-once key must not stop the rest of its transaction.
	if err := f.Writer.Admits(it.As); errors.Is(err, base.ErrDenied) {
		return nil, fmt.Errorf("%w: %w", errRefused, err)
	} else if err != nil {
		return nil, err
	}
	return &record.Cond{Kind: record.AtSeq, Seq: local.Seq}, nil
}

// fetchedBefore returns the custody of a local version if it came from the same key of the same log, and otherwise nil.
func (f *Fetch) fetchedBefore(ctx context.Context, it *item, local proof.Version) ([]custody.Holding, error) {
	found, err := f.into.record(ctx, it.As, local)
	if errors.Is(err, ErrBadCustody) {
		return nil, nil
	}
	if found == nil {
		return nil, err
	}
	holdings, invalid := found.chain.Inspect()
	if invalid != nil {
		return nil, nil
	}
	was := holdings[len(holdings)-1]
	otherValue := found.op != "" && local.Enc == "" && was.Enc == "" && local.Value != was.Value
	if otherValue || !bytes.Equal(was.Key, it.Key) {
		return nil, nil
	}
	vkey := f.Source.VKey()
	if was.VKey == vkey {
		return holdings, nil
	}
	handover, err := f.source.handoverTo(ctx, vkey)
	if err != nil {
		return nil, fromSource(err)
	}
	if _, otherLog := follow(was.VKey, handover); otherLog != nil {
		return nil, nil
	}
	return holdings, nil
}

// checkHistory compares the source with the checkpoint of an earlier fetch. The client may not know that checkpoint,
// because it may have run on another machine or used another URL.
func (f *Fetch) checkHistory(ctx context.Context, key []byte, was *custody.Holding) error {
	if _, done := f.consistent.Load(was.Checkpoint); done {
		return nil
	}
	if f.position()+1 < was.Checkpoint.Size { // a concurrent fetch may have seen more
		if err := f.Source.Update(ctx); err != nil {
			return err
		}
	}
	if f.position()+1 < was.Checkpoint.Size {
		return &HistoryError{Key: key, Known: was.Note}
	}
	file, r, err := f.source.prove(ctx, fmt.Sprint("size:", was.Checkpoint.Size))
	if err != nil {
		return err
	}
	if r.CheckOld(was.Checkpoint) != nil {
		return &HistoryError{Key: key, Known: was.Note, Proof: file}
	}
	f.consistent.Store(was.Checkpoint, true)
	return nil
}

// chainOf returns the chain of custody up to the source.
func (f *Fetch) chainOf(ctx context.Context, it *item) (custody.Chain, error) {
	vkey := f.Source.VKey()
	version, file, err := f.source.lookup(ctx, it.Key)
	if it.at > 0 && (errors.Is(err, base.ErrNotFound) || err == nil && version.Seq != it.Version.Seq) {
		// The key has changed since the list. A proof of the past costs the source more, so it is the second choice.
		version, file, err = f.source.lookupAt(ctx, it.Key, it.at)
	}
	if err != nil {
		return nil, err
	}
	it.Version = version
	found, err := f.source.record(ctx, it.Key, version)
	if it.Hidden = errors.Is(err, errHidden); err != nil && !it.Hidden {
		return nil, err
	}
	return f.source.extend(ctx, found, custody.Link{VKey: vkey, Proof: file})
}

// readValue streams the value from the source, and stages it unless the item is a reference. The client compares it with
// the source's link, and this function with the earlier ones.
func (f *Fetch) readValue(ctx context.Context, it *item, link *custody.Link, earlier []custody.Holding, cond *record.Cond) error {
	value := f.Source.Value(ctx, it.Key, it.Version)
	defer value.Close()
	var from io.Reader = sourceReader{value}
	check := custody.NewValueCheck(earlier)
	if len(earlier) > 0 {
		from = io.TeeReader(from, check)
	}
	if it.Reference {
		if _, err := io.Copy(io.Discard, from); err != nil {
			return err
		}
	} else {
		staged, err := f.Writer.Stage(ctx, it.As, from)
		if err != nil {
			return err
		}
		it.writes = append(it.writes, Write{Key: it.As, Value: staged, Type: it.Version.Type, If: cond})
	}
	link.ValueKey = client.KeyOf(value)
	return badCustody(check.Err())
}

// sourceReader marks its errors as the source's.
type sourceReader struct{ io.Reader }

func (r sourceReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if err != io.EOF { // callers compare it too
		err = fromSource(err)
	}
	return n, err
}
