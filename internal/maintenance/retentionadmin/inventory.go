package retentionadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/places"
)

// keyCensus compares the data keys of one view with the keyring.
type keyCensus struct {
	view   *ledger.View
	inRing func(encryption.KeyID) (retention.KeyState, error)
}

// countedKey is a data key with its state.
type countedKey struct {
	retain.DataKey
	state retention.KeyState
}

// stateOf classifies a key that the ledger has not shredded.
func (c keyCensus) stateOf(id encryption.KeyID) (retention.KeyState, error) {
	state, err := c.inRing(id)
	if err == nil && c.view.WritesOff() {
		switch _, loss, err := retain.WrittenOff(c.view.Facts(), id); {
		case err != nil:
			return "", err
		case loss == retention.LostShred:
			return retention.KeyErased, nil
		case loss == retention.LostKey && state == retention.KeyMissing:
			return retention.KeyWrittenOff, nil
		}
	}
	if state == retention.KeyErased {
		return retention.KeyErasedLater, nil
	}
	return state, err
}

// keys yields the data keys whose ids have a prefix, in order. The key for pseudonyms is not among them.
func (c keyCensus) keys(prefix string) iter.Seq2[countedKey, error] {
	return func(yield func(countedKey, error) bool) {
		for f, err := range (&state{view: c.view}).list(retain.MarkerPrefix + prefix) {
			k := countedKey{state: retention.KeyErased}
			if err == nil {
				k.DataKey, err = retain.ParseMarker(f.Key)
			}
			if err == nil && f.Live {
				k.state, err = c.stateOf(k.ID)
			}
			if !yield(k, err) || err != nil {
				return
			}
		}
	}
}

// Inventory implements [retention.Administrator].
func (a *Admin) Inventory(ctx context.Context, values bool) (*retention.Inventory, error) {
	return a.inventory(ctx, values, false)
}

// DecryptAll is [Admin.Inventory] with values. It also decrypts each readable value, and fails if one does not fit its key.
func (a *Admin) DecryptAll(ctx context.Context) (*retention.Inventory, error) {
	return a.inventory(ctx, true, true)
}

func (a *Admin) inventory(ctx context.Context, values, decrypt bool) (*retention.Inventory, error) {
	keys := a.vault.Ledger().DataKeys
	ring := keys.Inspector()
	c := keyCensus{a.vault.View(), func(id encryption.KeyID) (retention.KeyState, error) {
		state, err := ring.State(id)
		if state == retention.KeyErased {
			err = keys.Losses().JudgeMark(id)
		}
		if errors.Is(err, ledger.ErrForeignShred) {
			ring.Damage = cmp.Or(ring.Damage, err)
			return retention.KeyMissing, nil
		}
		return state, err
	}}
	inv := &retention.Inventory{Seq: c.view.Seq(), ValuesCounted: values}
	pseudonyms, err := keys.PseudonymKey()
	if errors.Is(err, base.ErrNotFound) {
		return inv, nil
	}
	if err == nil {
		inv.PseudonymKey, err = c.stateOf(pseudonyms)
	}
	if err != nil {
		return nil, err
	}
	for k, err := range c.keys("") {
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
		count := inv.Of(k.state)
		if count.DataKeys++; isGone(k.state) {
			addName(count, &count.Classes, k.Class)
		}
	}
	if ring.Locked != nil {
		inv.Locked.Cause, inv.Locked.Err = ring.Locked.Error(), ring.Locked
	}
	if ring.Damage != nil && inv.Incomplete() {
		inv.Missing.Cause = ring.Damage.Error()
	}
	if values {
		if err := c.countValues(ctx, inv, decrypt); err != nil {
			return nil, err
		}
	}
	return inv, nil
}

func isGone(s retention.KeyState) bool { return s != retention.KeyReadable && s != retention.KeyLocked }

// addName adds to one of the lists of a count.
func addName(count *retention.KeyCount, list *[]string, name string) {
	switch i, listed := slices.BinarySearch(*list, name); {
	case listed:
	case len(*list) == retention.MaxListed:
		count.More = true
	default:
		*list = slices.Insert(*list, i, name)
	}
}

// maxStates bounds the data keys whose state countValues remembers.
const maxStates = 1 << 16

// countValues reads each record once. Following each marker instead would read a wide transaction once for each of its keys.
func (c keyCensus) countValues(ctx context.Context, inv *retention.Inventory, decrypt bool) error {
	tables, err := places.Tables(c.view)
	if err != nil {
		return err
	}
	states := map[encryption.KeyID]retention.KeyState{}
	selection := retain.Selection{{By: retain.ByEncryption}}
	if decrypt { // a proof that everything can be read must not depend on an index
		selection[0].By = retain.Everything
	}
	search := c.view.Search(ctx)
	defer search.Close()
	for u, err := range retain.WithShares(search, search.Values(selection)) {
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		state, err := c.valueState(u, states)
		if err == nil && decrypt && state == retention.KeyReadable && u.Share.Of == 0 { // the whole batch has all its shares
			err = c.decrypt(u)
		}
		if err != nil {
			return fmt.Errorf("record %d: %w", u.Seq, err)
		}
		if state == "" {
			continue
		}
		count := inv.Of(state)
		if count.Values++; !isGone(state) {
			continue
		}
		number, _ := retain.TableOf(u.Op)
		nameValue(count, u, tables[number].Name)
	}
	return nil
}

// nameValue adds the record and the table or key of a value to a count.
func nameValue(count *retention.KeyCount, u retain.Use, table string) {
	count.First = cmp.Or(count.First, u.Seq)
	if table != "" {
		addName(count, &count.Tables, table)
	} else if kind := retain.KindOf(u.Op); kind == retain.KeyVersion || kind == retain.ObjectMeta {
		addName(count, &count.Keys, places.KeyText(u.Op.Key))
	}
}

// valueState returns "" for a value that is under no data key of this vault.
func (c keyCensus) valueState(u retain.Use, known map[encryption.KeyID]retention.KeyState) (retention.KeyState, error) {
	if u.Op.Enc == "" {
		return "", nil
	}
	id, foreign := encryption.ParseName(u.Op.Enc)
	if foreign == nil && known[id] == "" {
		if len(known) == maxStates {
			clear(known)
		}
		for k, err := range c.keys(id.String()) {
			if err != nil {
				return "", err
			}
			known[id] = k.state
		}
	}
	if known[id] == "" || known[id] == retention.KeyErased {
		return known[id], nil
	}
	if disposed, err := c.view.Disposed(u); err != nil || disposed != nil {
		return retention.KeyErased, err
	}
	return known[id], nil
}

// decrypt checks what an ordinary read does not: that the value's header commits to the key from the keyring.
func (c keyCensus) decrypt(u retain.Use) error {
	id, _ := encryption.ParseName(u.Op.Enc) // valueState has parsed it
	data, err := c.view.Ledger().DataKeys.Key(id)
	if err != nil {
		return err
	}
	stored, err := c.view.StoredValueAt(u.Seq, u.Op)
	if err != nil {
		return err
	}
	header := make([]byte, encryption.Overhead)
	if _, err := stored.ReadAt(header, 0); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	key, err := data.ValueKey(header)
	if err == nil {
		_, err = key.Decrypt(header)
	}
	if err != nil {
		return fmt.Errorf("%w: data key %v: %w", base.ErrDamaged, id, err)
	}
	value, err := c.view.ValueAt(u.Seq, u.Op)
	if err == nil {
		_, err = value.WriteTo(io.Discard)
	}
	if retain.IsShared(u.Op) && errors.Is(err, retention.ErrNoKey) { // that key's share is counted as missing
		return nil
	}
	return err
}

// countAbsent returns how many data keys are missing because the keyring lacks their files. It is cheap enough for a status.
func (a *Admin) countAbsent() (int, error) {
	return a.vault.Ledger().DataKeys.CountAbsent(func(batch datakeys.BatchID) (int, error) {
		return a.countKeys(batch.String(), retention.KeyMissing, retention.KeyMissing)
	})
}

// countErasedLater returns how many data keys only the keyring knows as shredded. It looks only after a restore.
func (a *Admin) countErasedLater() (int, error) {
	l := a.vault.Ledger()
	_, restored, err := vaultdir.ReadRestored(l.Dir)
	lostRecords := restored || a.vault.View().Epoch() > 0 || l.DataKeys.Rollback().To > 0
	if err != nil || !lostRecords {
		return 0, err
	}
	later, _, err := a.countUnrecorded()
	return later, err
}

// countUnrecorded counts the shred marks without a record: those whose record may be lost, and those that are damage.
func (a *Admin) countUnrecorded() (later, missing int, err error) {
	keys := a.vault.Ledger().DataKeys
	all, err := keys.CountMarked(func(id encryption.KeyID) (int, error) {
		losses := keys.Losses()
		if unrecorded, err := losses.Unrecorded(id); err != nil || !unrecorded {
			return 0, err
		}
		err := losses.JudgeMark(id)
		if errors.Is(err, ledger.ErrForeignShred) {
			missing++
			return 1, nil
		}
		return 1, err
	})
	return all - missing, missing, err
}

// countKeys counts the keys with a prefix that are in a state, given what the keyring says of all of them.
func (a *Admin) countKeys(prefix string, inRing, state retention.KeyState) (n int, _ error) {
	c := keyCensus{a.vault.View(), func(encryption.KeyID) (retention.KeyState, error) { return inRing, nil }}
	for k, err := range c.keys(prefix) {
		if err != nil {
			return 0, err
		}
		if k.state == state {
			n++
		}
	}
	return n, nil
}
