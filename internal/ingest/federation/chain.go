package federation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"

	"graven/internal/engine/base"
	"graven/internal/format/proof"
	"graven/internal/format/proof/custody"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
)

var (
	// ErrNotFetched means that a version of a key has no custody record.
	ErrNotFetched error = &kindError{"it was not written by a fetch, so it has no chain of custody", base.ErrNotFound}
	// ErrBadCustody means that a vault has stored a custody record that does not verify, or not for its value.
	ErrBadCustody error = &kindError{"the custody record is invalid", proof.ErrProof}
)

// Prove returns the chain of custody of a key's value, which ends with the vault's own link. It is about the last commit
// at or before the record at, or about the present if that is 0.
func Prove(ctx context.Context, v Vault, key []byte, at uint64) (custody.Chain, []custody.Holding, error) {
	r := &reader{Vault: v}
	vkey := v.logKey()
	version, file, err := r.lookupAt(ctx, key, at)
	if err != nil {
		return nil, nil, err
	}
	found, err := r.record(ctx, key, version)
	if err == nil && found == nil {
		err = ErrNotFetched
	}
	var chain custody.Chain
	if err == nil {
		chain, err = r.extend(ctx, found, custody.Link{VKey: vkey, Proof: file})
	}
	var holdings []custody.Holding
	if err == nil {
		holdings, err = inspect(chain)
	}
	if last := len(chain) - 1; err == nil && !holdings[last].Reference && custody.NeedsValue(holdings) {
		check := custody.NewValueCheck(holdings[:last])
		if chain[last].ValueKey, err = v.read(ctx, key, version, check); err == nil {
			err = badCustody(check.Err())
		}
	}
	if err != nil {
		return nil, nil, fmt.Errorf("key %q, as record %d wrote it: %w", key, version.Seq, err)
	}
	return chain, holdings, nil
}

func inspect(chain custody.Chain) ([]custody.Holding, error) {
	if size := len(chain.Encode()); len(chain) > custody.MaxLinks || size > custody.MaxFile {
		return nil, fmt.Errorf("%w: the chain has %d links and %d bytes, but the limits are %d and %d", ErrBadCustody, len(chain), size, custody.MaxLinks, custody.MaxFile)
	}
	holdings, err := chain.Inspect()
	return holdings, badCustody(err)
}

func badCustody(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrBadCustody, err)
}

// reader finds the custody records of a vault. It is safe for concurrent use.
type reader struct {
	Vault

	mu      sync.Mutex                       // held while the fields below are filled, so that each is requested once
	appends map[uint64]map[string]numberedOp // custody records, by record and media type
	cached  int                              // entries of appends, and of the maps in it
	hidden  bool                             // the vault has refused to show a transaction

	handedTo   string // the key that handedOver leads to
	handedOver []byte // nil if the log has had no other key
}

// maxCached bounds the entries of reader.appends.
const maxCached = 50_000

type numberedOp struct {
	record.Op
	number int
}

// storedRecord is a custody record, which is not verified yet.
type storedRecord struct {
	chain custody.Chain
	key   *encryption.ValueKey
	op    string // the subject of its proof; empty for a reference
}

// lookupAt is about the present if at is 0.
func (r *reader) lookupAt(ctx context.Context, key []byte, at uint64) (proof.Version, []byte, error) {
	if at == 0 {
		return r.lookup(ctx, key)
	}
	return lookupAt(ctx, r.Vault, key, at)
}

// record returns the custody record of a version, or nil if it has none.
func (r *reader) record(ctx context.Context, key []byte, v proof.Version) (_ *storedRecord, err error) {
	found, size := &storedRecord{}, v.Size
	read := func(w io.Writer) (*encryption.ValueKey, error) { return r.read(ctx, key, v, w) }
	if v.Type != custody.ReferenceType {
		appends, err := r.appendsOf(ctx, v.Seq)
		op, ok := appends[custody.RecordType(key)]
		if !ok {
			return nil, err
		}
		found.op, size = fmt.Sprintf(`op:{"seq":%d,"op":%d}`, v.Seq, op.number), op.Size
		read = func(w io.Writer) (*encryption.ValueKey, error) { return r.readOp(ctx, v.Seq, op.number, &op.Op, w) }
	}
	if size > custody.MaxFile+encryption.Overhead {
		return nil, fmt.Errorf("%w: it has %d bytes, expected at most %d", ErrBadCustody, size, custody.MaxFile)
	}
	var file bytes.Buffer
	if found.key, err = read(&file); err != nil {
		return nil, err
	}
	if found.chain, err = custody.Parse(file.Bytes()); err != nil {
		return nil, badCustody(err)
	}
	return found, nil
}

func (r *reader) appendsOf(ctx context.Context, seq uint64) (map[string]numberedOp, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if appends, ok := r.appends[seq]; ok {
		return appends, nil
	}
	if r.hidden {
		return nil, errHidden
	}
	ops, err := r.ops(ctx, seq)
	if err != nil {
		r.hidden = errors.Is(err, errHidden)
		return nil, err
	}
	appends := map[string]numberedOp{}
	for i, op := range ops {
		if op.Kind == record.OpAppend && strings.HasPrefix(op.Type, custody.RecordTypePrefix) {
			appends[op.Type] = numberedOp{op, i}
		}
	}
	if r.appends == nil || r.cached > maxCached {
		r.appends, r.cached = map[uint64]map[string]numberedOp{}, 0
	}
	r.appends[seq], r.cached = appends, r.cached+1+len(appends)
	return appends, nil
}

// extend completes the vault's own link, except for the key of its value, and adds it to a custody record if there is one.
func (r *reader) extend(ctx context.Context, found *storedRecord, own custody.Link) (_ custody.Chain, err error) {
	if own.Handover, err = r.handoverTo(ctx, own.VKey); err != nil {
		return nil, err
	}
	var earlier custody.Chain
	switch {
	case found == nil:
	case found.op == "":
		earlier, own.ValueKey = found.chain, found.key
	default:
		earlier, own.RecordKey = found.chain, found.key
		own.Record, _, err = r.prove(ctx, found.op)
	}
	if err == nil && r.logKey() != own.VKey { // the proofs may have different signers
		err = errKeyChanged
	}
	return append(earlier, own), err
}

// handoverTo returns the proof that leads from the log's earlier keys to vkey, or nil if it has had none.
func (r *reader) handoverTo(ctx context.Context, vkey string) ([]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.handedTo == vkey {
		return r.handedOver, nil
	}
	file, err := r.handover(ctx)
	if err != nil {
		return nil, err
	}
	next, err := follow(vkey, file)
	if err != nil {
		return nil, fmt.Errorf("the log's handover: %w", err)
	}
	if next.LogKeys()[0] != vkey {
		return nil, errKeyChanged
	}
	if len(next.FormerKeys()) == 0 {
		file = nil
	}
	r.handedTo, r.handedOver = vkey, file
	return file, nil
}

var errKeyChanged error = &kindError{"the log has changed its key meanwhile; run the command again", base.ErrBusy}

func follow(vkey string, handover []byte) (*proof.Verifier, error) {
	v, err := proof.NewVerifier(vkey)
	if err != nil {
		return nil, err
	}
	return v.Follow(handover)
}
