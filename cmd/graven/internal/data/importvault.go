package data

import (
	"bytes"
	"context"
	"errors"
	"io"
	"iter"
	"regexp"
	"slices"
	"time"
	"unicode/utf8"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/files/filetree"
	"graven/cmd/graven/internal/files/treemeta"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/lanes"
	"graven/internal/maintenance/filing"
	"graven/internal/util/iox"
	"graven/internal/wire/errkind"
)

// treeSource is a view as package filetree exports it.
type treeSource struct {
	target.View
	vault target.Ledger
}

// List leaves out what home records about lanes.
func (s treeSource) List(q ledger.Query) iter.Seq2[ledger.Entry, error] {
	return lanes.ListData(s.View.List, q)
}

func (s treeSource) WriteValue(w io.Writer, e ledger.Entry) error {
	val, err := s.Value(e)
	if err == nil {
		_, err = val.WriteTo(w)
	}
	return err
}

func (s treeSource) EverHeld(key []byte, id record.ID, size uint64) bool {
	for e, err := range s.vault.View().History(key) {
		if err != nil {
			break
		}
		if e.Live && e.Value == id {
			return true
		}
		if e.Live && e.Size == size+encryption.Overhead {
			if plain, err := plainID(s.Value(e)); err == nil && plain == id {
				return true
			}
		}
	}
	return false
}

// treeVault is a ledger as package filetree imports into it. Each commit prints its receipt.
type treeVault struct {
	a      *cli.App
	v      target.Ledger
	ctx    context.Context
	filing target.Filing
	rules  filing.Rules
	// unmarked stands for the objects whose delete markers S3 has removed. It is set only for --delete.
	unmarked []ledger.Entry
	records  map[uint64]bool // that it has committed
}

func (t treeVault) Get(key []byte) (ledger.Entry, error) { return t.v.View().Get(key) }

// List leaves out what home records about lanes, so that --delete never removes it.
func (t treeVault) List(q ledger.Query) iter.Seq2[ledger.Entry, error] {
	within := slices.DeleteFunc(slices.Clone(t.unmarked), func(e ledger.Entry) bool { return !bytes.HasPrefix(e.Key, q.Prefix) })
	return withRevived(lanes.ListData(t.v.View().List, q), within)
}

func (t treeVault) WriteValue(w io.Writer, e ledger.Entry) error {
	err := treeSource{t.v.View(), t.v}.WriteValue(w, e)
	if errors.Is(err, retention.ErrWrittenOff) && e.Type != treemeta.MediaType {
		t.warnLost(e.Key)
	}
	if unproven(err) {
		t.a.Warn("the server calls " + cli.FormatKey(e.Key) + " erased, without a proof")
		return errors.Join(err, retention.ErrErased)
	}
	return err
}

func (t treeVault) warnLost(key []byte) {
	t.a.Warn("the value of " + cli.FormatKey(key) + " is lost, but its file is still there, so an import stores it again")
}

// ErasedSince takes the time of a version's erasure for that of its write if the caller may not read records.
func (t treeVault) ErasedSince(key []byte, since time.Time) (erased []ledger.Entry, last *ledger.Entry) {
	const most = 16 // the file was not touched after any of these versions, so other writers made all but one
	w, seen, deletes := t.v.View(), 0, 0
	for e, err := range w.History(key) {
		if seen++; err != nil || seen > most {
			break
		}
		if !e.Live {
			deletes++
			continue
		}
		where, err := w.LocateEntry(e)
		isErased := err == nil && where.State == retention.Erased && where.By != nil
		if isLast := deletes > 0 && deletes == seen-1; isLast && isErased && where.By.DataKey != "" {
			last = &e
		}
		if isWrittenBefore(w, e.Seq, since) {
			break
		}
		if isErased && !where.By.Time.Before(since) {
			erased = append(erased, e)
		}
	}
	return erased, last
}

// isWrittenBefore is false if the record cannot be read.
func isWrittenBefore(w target.View, seq uint64, t time.Time) bool {
	line, err := target.OneRecord(w, seq)
	if err != nil {
		return false
	}
	r, err := record.Parse(line)
	return err == nil && r.Time.Before(t)
}

// Keeps accepts a server's claims, because the server could as well drop the write that they prevent.
func (t treeVault) Keeps(e ledger.Entry) (bool, error) {
	w := t.v.View()
	switch where, err := w.LocateEntry(e); {
	case err != nil:
		return false, err
	case where.By != nil:
		if where.State == retention.WrittenOff {
			t.warnLost(e.Key)
		}
		return false, nil
	case where.Gone(): // a new version would refer to the same block
		return false, &target.AnsweredError{Text: "its stored value " + fateOf(where), Kind: base.ErrDamaged}
	}
	hidden, err := target.IsHidden(w, e)
	return !hidden, err
}

func (t treeVault) Stage(ctx context.Context, key []byte, r io.Reader, progress func(int)) (filetree.Content, error) {
	if _, remote := t.v.(*target.Remote); !remote { // an upload needs the file itself, to resume without a copy
		r = io.TeeReader(r, iox.Count(progress))
	}
	c, err := t.v.StageKey(ctx, r, t.filingOf(key), key)
	isBound := t.rules.Binding(key).Class != ""
	if errors.Is(err, base.ErrDenied) && isBound || isBadSubject(err, key) { // a lane refuses it this early
		err = &filetree.RefusedError{Err: err}
	}
	return c, err
}

func (t treeVault) begin(changes ...filetree.Change) (target.Transaction, error) {
	f := t.filing
	if len(changes) > 0 && changes[0].Value != nil {
		f = t.filingOf(changes[0].Key) // the others have the same class
	}
	tx, err := t.v.Begin("", f)
	if err != nil {
		return nil, err
	}
	for _, c := range changes {
		if c.Value == nil {
			_, unmarked := slices.BinarySearchFunc(t.unmarked, c.Key, func(e ledger.Entry, key []byte) int { return bytes.Compare(e.Key, key) })
			tx.Delete(c.Key, vault.DeleteOptions{If: c.If, AllowAbsent: unmarked})
		} else {
			tx.Put(c.Key, c.Value, vault.PutOptions{Type: c.Type, If: c.If})
		}
	}
	return tx, nil
}

// isAboutOneOp reports whether the vault, or a server's access check, has refused a single op.
func isAboutOneOp(err error) bool {
	return errkind.Has(err, errreason.VaultOp) || errkind.Has(err, errreason.RequestOp)
}

func (t treeVault) Commit(ctx context.Context, changes []filetree.Change) error {
	if err := refuseReserved(changes); err != nil {
		return err
	}
	tx, err := t.begin(changes...)
	if err != nil {
		return err
	}
	r, err := t.v.Commit(context.WithoutCancel(ctx), tx)
	if err != nil {
		return refusalOfChange(err, changes)
	}
	t.records[r.Seq] = true
	return t.a.Receipt(r, func() string { return importWords(changes) })
}

func (t treeVault) Committed(seq uint64) bool { return t.records[seq] }

// StateOf accepts a server's claim, as Keeps does.
func (t treeVault) StateOf(e ledger.Entry) retention.State {
	where, err := t.v.View().LocateEntry(e)
	if err != nil {
		return ""
	}
	return where.State
}

// Admits gives every change a condition that can never be true. Grants and the policy are checked
// before conditions, so a conflict means that they allow the changes.
func (t treeVault) Admits(ctx context.Context, changes []filetree.Change) error {
	if err := refuseReserved(changes); err != nil {
		return err
	}
	tx, err := t.v.Begin("", t.filing)
	if err != nil {
		return err
	}
	never := &record.Cond{Kind: record.AtSeq, Seq: record.MaxInt}
	hasPut := false
	for _, c := range changes {
		if c.Value == nil {
			tx.Delete(c.Key, vault.DeleteOptions{If: never})
		} else {
			tx.Put(c.Key, nil, vault.PutOptions{Type: c.Type, If: never})
			hasPut = true
		}
	}
	if _, local := t.v.(target.Stored); local || hasPut {
		_, _, err = t.v.Admits(tx)
	} else if _, err = t.v.Commit(ctx, tx); errors.Is(err, base.ErrConflict) { // Admits asks no server about deletes alone
		return nil
	}
	return refusalOfChange(err, changes)
}

// refuseReserved keeps files from becoming home's records of its lanes.
func refuseReserved(changes []filetree.Change) error {
	for _, c := range changes {
		if err := lanes.CheckKey(c.Key); err != nil {
			return &filetree.RefusedError{Err: err}
		}
	}
	return nil
}

// isBadSubject reports whether an error may mean that a segment of a key cannot be a data subject. The caller may lack the
// right to read the binding that makes it one.
func isBadSubject(err error, key []byte) bool {
	return errors.Is(err, base.ErrInvalid) && (!utf8.Valid(key) || len(key) > retention.MaxScope)
}

// opNumber begins the message about one op. It would mean nothing beside the name of a file.
var opNumber = regexp.MustCompile(`^(op \d+|ops\[\d+\]): `)

// refusalOfChange marks an error that one change of a transaction may have caused.
func refusalOfChange(err error, changes []filetree.Change) error {
	keyDenied := errors.Is(err, base.ErrDenied) && isAboutOneOp(err)
	badName := slices.ContainsFunc(changes, func(c filetree.Change) bool { return isBadSubject(err, c.Key) })
	if keyDenied || badName || errors.Is(err, base.ErrConflict) || errors.Is(err, base.ErrLimit) {
		return &filetree.RefusedError{Err: &target.AnsweredError{Text: opNumber.ReplaceAllString(err.Error(), ""), Kind: err}}
	}
	return err
}

// WriteOnce asks about a delete whose condition can never be true. The policy is checked before
// conditions, and nothing is written either way.
func (t treeVault) WriteOnce(key []byte) bool {
	t.filing.Reason = "" // a lane may deny that
	tx, err := t.begin(filetree.Change{Key: key, If: &record.Cond{Kind: record.AtSeq, Seq: record.MaxInt}})
	if err != nil {
		return false
	}
	if _, local := t.v.(target.Stored); local {
		_, _, err = t.v.Admits(tx) // this also works in a dry run, which opens the store for reading
	} else {
		_, err = t.v.Commit(t.ctx, tx)
	}
	return errors.Is(err, base.ErrDenied) && errkind.Has(err, errreason.VaultOp) // a vault denies one op for no other reason
}
