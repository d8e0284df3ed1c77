package object

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"
	"unicode"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// Bucket is a vault at one position, as S3 shows it. It is for one goroutine.
type Bucket struct {
	vault *vault.Vault
	view  *ledger.View
	// encrypted says of records that other APIs wrote which of their values are encrypted.
	encrypted map[uint64]encryptedKeys
	pruned    func(ledger.Entry) (bool, error) // nil until [Bucket.isPruned] needs it
}

// encryptedKeys describes the puts of a record. Unless bindings give them several classes, there are no exceptions.
type encryptedKeys struct {
	some   bool
	except map[string]bool
}

func (k encryptedKeys) has(key []byte) bool { return k.some && !k.except[string(key)] }

// Open returns the bucket at the vault's newest position.
func Open(v *vault.Vault) *Bucket { return &Bucket{vault: v, view: v.View()} }

// At returns the bucket as it was right after a record.
func (b *Bucket) At(seq uint64) (*Bucket, error) {
	view, err := b.view.At(seq)
	return &Bucket{vault: b.vault, view: view}, err
}

// Vault returns the bucket's vault.
func (b *Bucket) Vault() *vault.Vault { return b.vault }

// Seq returns the bucket's position.
func (b *Bucket) Seq() uint64 { return b.view.Seq() }

func scopeOf(e ledger.Entry) retention.Scope { return retention.VersionScope(e.Key, e.N) }

// hiddenKey is the key in [record.SpaceHidden] that hides a version.
func hiddenKey(e ledger.Entry) []byte { return []byte(scopeOf(e).Value) }

func (b *Bucket) hidden(e ledger.Entry) (bool, error) {
	_, err := b.view.In(record.SpaceHidden).Get(hiddenKey(e))
	if errors.Is(err, base.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

// history yields the versions of a key up to a record, from the newest to the oldest. It includes hidden ones.
func (b *Bucket) history(key []byte, seq uint64) iter.Seq2[ledger.Entry, error] {
	return func(yield func(ledger.Entry, error) bool) {
		then, err := b.view.At(min(seq, b.Seq()))
		if err != nil {
			yield(ledger.Entry{}, err)
			return
		}
		for e, err := range then.History(key) {
			if errors.Is(err, base.ErrNotFound) || !yield(e, err) {
				return
			}
		}
	}
}

// versions is history without the hidden versions.
func (b *Bucket) versions(key []byte, seq uint64) iter.Seq2[ledger.Entry, error] {
	return func(yield func(ledger.Entry, error) bool) {
		for e, err := range b.history(key, seq) {
			var hidden bool
			if err == nil {
				hidden, err = b.hidden(e)
			}
			if !hidden && !yield(e, err) || err != nil {
				return
			}
		}
	}
}

func first(entries iter.Seq2[ledger.Entry, error]) (ledger.Entry, error) {
	for e, err := range entries {
		return e, err
	}
	return ledger.Entry{}, nil
}

// Current returns the current version of an object, which may be a delete marker. Its Seq is 0 if there is none.
func (b *Bucket) Current(key []byte) (ledger.Entry, error) { return first(b.versions(key, b.Seq())) }

// Version returns the version that a record wrote. Its Seq is 0 if there is none, or if it is hidden.
func (b *Bucket) Version(key []byte, seq uint64) (ledger.Entry, error) {
	e, err := first(b.history(key, seq))
	if err != nil || e.Seq != seq {
		return ledger.Entry{}, err
	}
	if hidden, err := b.hidden(e); err != nil || hidden {
		return ledger.Entry{}, err
	}
	return e, nil
}

// Info describes a version. Of a delete marker it has only the entry and the time.
type Info struct {
	Entry    ledger.Entry
	Modified time.Time
	Meta
	// Encrypted is set if the value is stored encrypted.
	Encrypted bool
}

// Describe returns the time and the metadata of a version. Metadata that was erased is derived, as for a value of another API.
func (b *Bucket) Describe(e ledger.Entry) (*Info, error) {
	then, err := b.view.At(e.Seq)
	if err != nil {
		return nil, err
	}
	info := &Info{Entry: e}
	if info.Modified, err = then.Time(); err != nil || !e.Live {
		return info, err
	}
	stored, err := then.In(record.SpaceObject).Get(e.Key)
	if errors.Is(err, base.ErrNotFound) || err == nil && (stored.Seq != e.Seq || stored.Type != record.TypeObjectMeta) {
		return info, b.derive(info)
	}
	var text []byte
	if err == nil {
		text, err = b.read(stored)
	}
	if errors.Is(err, retention.ErrErased) {
		return info, b.derive(info)
	}
	if err == nil {
		info.Meta, err = ParseMeta(text)
	}
	if err != nil {
		return nil, fmt.Errorf("the metadata of key %q in record %d: %w", e.Key, e.Seq, err)
	}
	info.Encrypted = uint64(info.Size) != e.Size
	return info, nil
}

func (b *Bucket) read(e ledger.Entry) ([]byte, error) {
	value, err := b.view.Value(e)
	if err != nil {
		return nil, err
	}
	return value.Bytes()
}

// derive makes the metadata of a value that has none. The ETag has the form of a multipart upload's, so that clients do
// not take it for an MD5.
func (b *Bucket) derive(info *Info) (err error) {
	e := info.Entry
	info.Meta = Meta{Size: int64(e.Size), ETag: fmt.Sprintf("%x-1", e.Value[:16])}
	if e.Type != "" && !strings.ContainsFunc(e.Type, unicode.IsControl) {
		info.Headers = map[string]string{"content-type": e.Type}
	}
	if info.Encrypted, err = b.encrypts(e.Seq, e.Key); info.Encrypted {
		info.Size -= encryption.Overhead
	}
	return err
}

// encrypts reports whether the value that a record gave to a key is encrypted.
func (b *Bucket) encrypts(seq uint64, key []byte) (bool, error) {
	if keys, known := b.encrypted[seq]; known {
		return keys.has(key), nil
	}
	if policy, _ := b.vault.Policy(); !slices.Contains(policy.Features, retain.Feature) {
		return false, nil
	}
	ops, err := b.view.Ops(seq)
	if err != nil {
		return false, err
	}
	if b.encrypted == nil {
		b.encrypted = map[uint64]encryptedKeys{}
	}
	keys := encryptedKeys{slices.ContainsFunc(ops, func(op record.Op) bool { return op.Enc != "" }), map[string]bool{}}
	for i := range ops {
		if op := &ops[i]; keys.some && op.Kind == record.OpPut && op.Space == record.SpaceUser && op.Enc == "" {
			keys.except[string(op.Key)] = true
		}
	}
	b.encrypted[seq] = keys
	return keys.has(key), nil
}

// Prunes reports whether the vault has ever had a rule of pruning.
func (b *Bucket) Prunes() bool {
	policy, _ := b.vault.Policy()
	return slices.Contains(policy.Features, retain.PruneFeature)
}

// Writer returns the actor who wrote a version.
func (b *Bucket) Writer(e ledger.Entry) (string, error) {
	line, err := b.view.Record(e.Seq)
	if err != nil {
		return "", err
	}
	if rec, err := record.Parse(line); err == nil {
		if tx, ok := rec.Body.(*record.Tx); ok {
			return tx.Actor, nil
		}
	}
	return "", fmt.Errorf("%w: record %d is not a transaction", base.ErrDamaged, e.Seq)
}
