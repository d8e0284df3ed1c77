package reads

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// Suffix ends the names of read ledgers, and of nothing else.
const Suffix = base.ReadsSuffix

// Of finds the vault that a name is the read ledger of; false: it is none.
func Of(name string) (vault string, is bool) { return strings.CutSuffix(name, Suffix) }

// anchorKey is the key of space 00 where a vault keeps the newest checkpoint of its read ledger that it has seen.
const anchorKey = "reads"

// AnchorWithin is how long the read ledger may grow before its vault hears of it.
const AnchorWithin = time.Minute

// Ledger is the read ledger of a vault. It is safe for concurrent use.
type Ledger struct {
	of, own *vault.Vault
	node    *member // nil outside a cluster
	ahead   ahead

	mu       sync.Mutex
	anchored uint64 // records that the vault knows of
	due      bool   // somebody will call Anchor
}

// Open takes up the read ledger of a vault. make founds it: a vault that has heard of one never gets another. now is the
// host's clock.
func Open(ctx context.Context, of *vault.Vault, now func() time.Time, find func(name string) (*vault.Vault, error), make func(name string) (*vault.Vault, error)) (*Ledger, error) {
	return open(ctx, of, nil, now, find, make)
}

func open(ctx context.Context, of *vault.Vault, node *member, now func() time.Time, find, make func(name string) (*vault.Vault, error)) (*Ledger, error) {
	name := of.Name() + Suffix
	known, unheard := anchorOf(of.View())
	if unheard != nil && !errors.Is(unheard, base.ErrNotFound) {
		return nil, unheard
	}
	own, err := find(name)
	if errors.Is(err, base.ErrNoVault) {
		if unheard == nil {
			return nil, fmt.Errorf("%w: the read ledger %q is missing, but vault %q had one; restore it from a copy", base.ErrDamaged, name, of.Name())
		}
		if st := of.Status(); st.Why.Text != "" {
			return nil, fmt.Errorf("%w: reads of this vault must be recorded, but a new read ledger cannot be registered in it: %w", base.ErrReadOnly, st.Why)
		}
		if own, err = make(name); errors.Is(err, base.ErrVaultExists) {
			own, err = find(name)
		}
	}
	if err != nil {
		return nil, err
	}
	l := &Ledger{of: of, own: own, node: node, anchored: known.Size}
	l.ahead = ahead{now: now, turn: semaphore.NewWeighted(1), places: semaphore.NewWeighted(Ahead)}
	if err := l.lookBack(ctx); err != nil {
		return nil, err
	}
	return l, l.Anchor(ctx) // also of what a server had recorded before it was killed
}

// Name is that of the vault whose reads are there.
func (l *Ledger) Name() string { return l.of.Name() }

// Record makes an event durable. Answer when it has returned, and not if that was an error. actor is who reads.
func (l *Ledger) Record(ctx context.Context, actor string, e *Event) (*vault.Receipt, error) {
	return l.write(ctx, owed{actor, e.kept(), l.node.nextID()}, nil)
}

// write makes an event durable. mark: others may leave ahead from then on, if this holds of the key that says so.
func (l *Ledger) write(ctx context.Context, o owed, mark *record.Cond) (*vault.Receipt, error) {
	tx := o.tx()
	if mark != nil {
		tx.Put([]byte(aheadKey), vault.Bytes(o.event.text()), vault.PutOptions{Type: "application/json", If: mark})
	}
	r, err := l.commit(ctx, l.own, tx)
	return r, unrecorded(err)
}

// tx is the transaction that records an event.
func (o owed) tx() *vault.Tx {
	doc := vault.Bytes(o.event.text())
	tx := &vault.Tx{Actor: o.actor, ID: o.id}
	for _, key := range o.event.keys(o.actor) {
		tx.Put(key, doc, vault.PutOptions{Type: "application/json"})
	}
	return tx
}

func unrecorded(err error) error {
	if err != nil {
		return fmt.Errorf("the read was refused because it could not be recorded: %w", err)
	}
	return nil
}

// keys are those under which an event is found.
func (e *Event) keys(actor string) [][]byte {
	list := [][]byte{e.about(), append([]byte("actor/"), actor...)}
	if e.Outcome != "" {
		list = append(list, []byte("refused"))
	}
	return list
}

// selfKey has the reads of the read ledger itself.
const selfKey = "self"

func (e *Event) about() []byte {
	switch {
	case e.Self:
		return []byte(selfKey)
	case e.Range:
		return append([]byte("range/"), e.Key[:min(len(e.Key), record.MaxKey-len("range/"))]...)
	case e.Key != nil:
		return keyOf(e.Key)
	case e.Outcome != "":
		return []byte(FailedKey)
	}
	return []byte("log")
}

// keyOf is the key for the reads of a key. One that is too long goes by its hash.
func keyOf(key []byte) []byte {
	if len(key) > record.MaxKey-len("key/") {
		return append([]byte("long/"), record.IDOf(key).Hex()...)
	}
	return append([]byte("key/"), key...)
}

// Due reports whether the vault is to hear how long the read ledger is, in [AnchorWithin], and nobody was told yet: who is
// calls Anchor then.
func (l *Ledger) Due() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	due := !l.due
	l.due = true
	return due
}

// anchorOf is what a vault knows of its read ledger. The error is [base.ErrNotFound] if that is nothing.
func anchorOf(w *ledger.View) (proof.Checkpoint, error) {
	w = w.In(record.SpaceSystem)
	e, err := w.Get([]byte(anchorKey))
	if err != nil {
		return proof.Checkpoint{}, err
	}
	return readAnchor(w, e)
}

// Known reports whether a vault has ever had a read ledger.
func Known(w *ledger.View) bool {
	_, err := anchorOf(w)
	return !errors.Is(err, base.ErrNotFound)
}

// Belongs reports whether a read ledger has the records that its vault knows of it. They include the ledger's key, so
// whoever trusts the vault can trust the ledger.
func Belongs(ledger, vault *ledger.View) bool {
	anchor, err := anchorOf(vault)
	if err != nil {
		return false
	}
	head, err := ledger.HeadAt(anchor.Size)
	return err == nil && head.Root == anchor.Root
}

func readAnchor(w *ledger.View, e ledger.Entry) (proof.Checkpoint, error) {
	value, err := w.Value(e)
	if err != nil {
		return proof.Checkpoint{}, err
	}
	text, err := value.Bytes()
	if err != nil {
		return proof.Checkpoint{}, err
	}
	note, err := proof.ParseNote(text)
	if err != nil {
		return proof.Checkpoint{}, err
	}
	return proof.ParseCheckpointText(note.Text)
}

// Anchor waits until all that was answered has its record, and writes the newest checkpoint of the read ledger into its
// vault, if that does not know it. One whose reads are recorded no more, and into which only those write who sign, stays without.
func (l *Ledger) Anchor(ctx context.Context) error {
	l.mu.Lock()
	l.due = false // before the look: who reads behind it asks for the next
	known := l.anchored
	l.mu.Unlock()
	if err := l.end(ctx); err != nil {
		return err
	}
	w := l.view(ctx)
	if w.Size() <= known {
		return nil
	}
	tx := &vault.Tx{}
	tx.In(record.SpaceSystem)
	tx.Put([]byte(anchorKey), vault.Bytes(w.Checkpoint()), vault.PutOptions{Type: "text/plain"})
	if _, err := l.commit(ctx, l.of, tx); err != nil && !errors.Is(err, base.ErrDenied) {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.anchored = max(l.anchored, w.Size())
	return nil
}
