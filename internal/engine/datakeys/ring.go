package datakeys

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"sync"
	"sync/atomic"

	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/storage/fsx"
)

// Folder is where a vault has its keyring.
const Folder = "meta/keys/data"

// Config is what a [Ring] needs of its vault.
type Config struct {
	Dir     fsx.Dir // the keyring's folder
	Vault   record.VaultID
	Rand    io.Reader
	Options base.Options // for the master key; Rotate changes them under the files lock
	// Shredded returns the record that shredded a key in the newest state of the ledger, or nil.
	Shredded func(encryption.KeyID) (*retention.ErasedError, error)
	// Ledger may be nil for a ring that exchanges nothing with other copies.
	Ledger Ledger
}

// Ring is the keyring of one vault on one machine. It is safe for concurrent use, and reads no file until it must.
type Ring struct {
	Config
	peers      atomic.Pointer[Peers]
	served     atomic.Pointer[string] // the name of the backup that is [Copy.Continuous]
	takeOver   atomic.Pointer[string] // see [Ring.TakeOver]
	marksTaken atomic.Uint64
	// Finder is set by a server that has a key backup.
	Finder atomic.Pointer[Finder]

	// making is held while a batch is made and spread. It is taken before files.
	making sync.Mutex
	unused []*encryption.DataKey // making
	size   int                   // making: of the last batch

	// files is held for every use of the files. A key is checked against the ledger and enters the cache under it, so a
	// shred that follows always finds the key there.
	files        sync.Mutex
	masters      []secret // files; nil until they are read
	masterSynced bool     // files
	closed       bool     // files
	counted      int      // files: the number of batches, or 0 if they must be listed
	// wellFormed has the checksums of files that were parsed in full. It has no key material. Guarded by files.
	wellFormed map[BatchID]uint32

	cacheMu sync.RWMutex // taken last
	cache   map[encryption.KeyID]*encryption.DataKey
}

// maxCached bounds the keys in memory to about 15 MB.
const maxCached = 1 << 17

// New returns the keyring in a folder, which need not exist yet.
func New(c Config) *Ring { return &Ring{Config: c, cache: map[encryption.KeyID]*encryption.DataKey{}} }

// Cached returns a key if it is in memory, or nil.
func (r *Ring) Cached(id encryption.KeyID) *encryption.DataKey {
	r.cacheMu.RLock()
	defer r.cacheMu.RUnlock()
	return r.cache[id]
}

func (r *Ring) remember(key *encryption.DataKey) {
	r.cacheMu.Lock()
	defer r.cacheMu.Unlock()
	if len(r.cache) >= maxCached {
		for id := range r.cache { // a map yields a random one first
			delete(r.cache, id)
			break
		}
	}
	r.cache[key.ID] = key
}

// Key returns a data key, which must not be changed. The error is a [*retention.ErasedError] if the key was shredded,
// and matches [retention.ErrNoKey] if neither this keyring nor another node has it.
func (r *Ring) Key(id encryption.KeyID) (*encryption.DataKey, error) {
	if key := r.Cached(id); key != nil {
		return key, nil
	}
	key, err := r.load(id)
	if peers := r.peers.Load(); unusable(err) && peers != nil {
		if err := r.fetch(*peers, BatchOf(id)); err != nil {
			return nil, fmt.Errorf("%w: no node has supplied data key %v: %v", retention.ErrNoKey, id, err)
		}
		key, err = r.load(id)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errreason.KeyringIncomplete.Errorf("%w: the keyring lacks data key %v; backups and mirrors of a ledger have no keyring, so restore it from its own backup", retention.ErrNoKey, id)
	}
	return key, err
}

func (r *Ring) load(id encryption.KeyID) (*encryption.DataKey, error) {
	r.files.Lock()
	defer r.files.Unlock()
	return r.loadFrom(&keyFile{ring: r, id: BatchOf(id)}, id)
}

func (r *Ring) loadFrom(file *keyFile, id encryption.KeyID) (*encryption.DataKey, error) {
	if erased, err := r.Shredded(id); err != nil {
		return nil, err
	} else if erased != nil {
		return nil, erased
	}
	s, err := file.slot(id)
	if err != nil {
		return nil, err
	}
	if s.shredded != 0 { // by a record after the end of this copy of the ledger
		return nil, &retention.ErasedError{Seq: s.shredded, DataKey: id.String()}
	}
	masters, err := r.loadMasters(false)
	if err != nil {
		return nil, err
	}
	key := &encryption.DataKey{ID: id}
	var ok bool
	if key.Secret, ok = s.key.unwrap(masters, id); !ok {
		r.masters = nil // another process may have rotated the master key
		if masters, err = r.loadMasters(false); err != nil {
			return nil, err
		}
		if key.Secret, ok = s.key.unwrap(masters, id); !ok {
			return nil, unfit(id)
		}
	}
	r.remember(key)
	return key, nil
}

func unfit(id encryption.KeyID) error {
	return errreason.KeyringIncomplete.Errorf("%w: %w: data key %v in the keyring's file %s does not fit the master key; restore the keyring from its backup",
		base.ErrDamaged, retention.ErrNoKey, id, BatchOf(id).file())
}

// read returns a batch of this keyring, or of a copy of it.
func (r *Ring) read(dir fsx.Dir, id BatchID) (*batch, error) {
	text, err := dir.ReadFile(id.file(), maxFile)
	if err != nil {
		return nil, err
	}
	return r.parseFile(id, text)
}

func (r *Ring) parseFile(id BatchID, text []byte) (*batch, error) {
	return parseVersioned(id.file(), "graven-keyring", text, func(text []byte) (*batch, error) { return r.parse(id, text) })
}

func (r *Ring) parse(id BatchID, text []byte) (*batch, error) {
	b, err := parseBatch(r.Vault, id, text)
	if err != nil {
		return nil, errreason.KeyringIncomplete.Errorf("%w: %w: the keyring's file %s: %v; restore the keyring from its backup", base.ErrDamaged, retention.ErrNoKey, id.file(), err)
	}
	return b, nil
}

// store writes a batch whose keys are under one of the given master keys, and wraps them under the ring's own. The intact
// lines of the replaced file take precedence, except for foreign marks.
func (r *Ring) store(b *batch, under []secret, from *Source) error {
	masters, err := r.loadMasters(true)
	if err != nil {
		return err
	}
	replaced, err := r.Dir.ReadFile(b.id.file(), maxFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if _, err := r.merge(b, nil, from); err != nil {
		return err
	}
	own := &batch{b.id, b.slotsIn(replaced)}
	for i, theirs := range b.slots {
		if own.slots[i], err = r.fill(b.id.key(i), own.slots[i], theirs, masters, under); err != nil {
			return err
		}
	}
	if _, err := r.merge(own, b.encode(r.Vault), from); err != nil {
		return err
	}
	r.counted = 0
	return r.write(own)
}

// fill returns one line for [Ring.store].
func (r *Ring) fill(id encryption.KeyID, own, theirs slot, masters, under []secret) (slot, error) {
	if own.shredded != 0 {
		if foreign, err := r.isForeign(id, own.shredded); err != nil || !foreign {
			return own, err
		}
	}
	plain, ok := own.key.unwrap(masters, id)
	if !ok {
		plain, ok = theirs.key.unwrap(under, id)
	}
	switch {
	case ok:
		return slot{key: wrap(masters[0], id, plain)}, nil
	case theirs.shredded == 0:
		return own, unfit(id)
	}
	r.marksTaken.Add(1)
	return theirs, nil
}

func (r *Ring) write(b *batch) error {
	if r.closed {
		return errClosed
	}
	r.uncache(b)
	err := r.Dir.Replace(b.id.file(), b.encode(r.Vault))
	if errors.Is(err, fsx.ErrNoSpace) {
		return fmt.Errorf("%w: writing the keyring: %w", base.ErrFull, err)
	}
	return err
}

// Fresh returns a new key that nobody has used. It is durable.
func (r *Ring) Fresh(ctx context.Context) (*encryption.DataKey, error) {
	r.making.Lock()
	defer r.making.Unlock()
	if len(r.unused) == 0 {
		// A command that writes once needs one key. A busy server gets full batches, and so few syncs.
		size := min(max(1, 4*r.size), maxBatch)
		keys, err := r.makeBatch(size)
		if err != nil {
			return nil, err
		}
		if err := r.spread(ctx, BatchOf(keys[0].ID)); err != nil {
			return nil, err
		}
		r.unused, r.size = keys, size
	}
	key := r.unused[0]
	r.unused[0], r.unused = nil, r.unused[1:]
	r.remember(key)
	return key, nil
}

func (r *Ring) makeBatch(size int) ([]*encryption.DataKey, error) {
	r.files.Lock()
	defer r.files.Unlock()
	masters, err := r.loadMasters(true)
	if err != nil {
		return nil, err
	}
	b := &batch{slots: make([]slot, size)}
	if _, err := io.ReadFull(r.Rand, b.id[:]); err != nil {
		return nil, err
	}
	keys := make([]*encryption.DataKey, size)
	for i := range keys {
		keys[i] = &encryption.DataKey{ID: b.id.key(i)}
		if _, err := io.ReadFull(r.Rand, keys[i].Secret[:]); err != nil {
			return nil, err
		}
		b.slots[i].key = wrap(masters[0], keys[i].ID, keys[i].Secret)
	}
	r.counted = 0
	// A crash before this returns leaves at most keys that no value uses.
	return keys, r.write(b)
}

// Destroy removes keys from memory and from their files. seq is the record that shredded them, which must be in the
// newest state of the ledger. It needs no master key, and doing it twice is harmless.
func (r *Ring) Destroy(ids []encryption.KeyID, seq uint64) error {
	r.files.Lock()
	defer r.files.Unlock()
	byBatch := map[BatchID][]encryption.KeyID{}
	var order []BatchID
	r.cacheMu.Lock()
	for _, id := range ids {
		delete(r.cache, id)
		if byBatch[BatchOf(id)] == nil {
			order = append(order, BatchOf(id))
		}
		byBatch[BatchOf(id)] = append(byBatch[BatchOf(id)], id)
	}
	r.cacheMu.Unlock()
	var errs []error
	for _, b := range order {
		errs = append(errs, r.destroyIn(b, byBatch[b], seq))
	}
	return errors.Join(errs...)
}

func (r *Ring) destroyIn(id BatchID, keys []encryption.KeyID, seq uint64) error {
	b, err := r.read(r.Dir, id)
	if errors.Is(err, fs.ErrNotExist) {
		return r.Dir.Sweep(id.file()[:2]) // an import that a crash cut off may have left a temporary file
	}
	if err != nil {
		return err
	}
	for _, key := range keys {
		if i := int(key[15]); i < len(b.slots) {
			b.slots[i] = slot{shredded: seq}
		}
	}
	// It is written even if nothing changed: a process that was killed may have left the last version in memory only.
	return r.write(b)
}

// list returns the batches in a keyring's folder.
func list(dir fsx.Dir) ([]BatchID, error) {
	folders, err := dir.ReadDir(".")
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var batches []BatchID
	for _, folder := range folders {
		if !folder.Dir || len(folder.Name) != 2 {
			continue
		}
		files, err := dir.ReadDir(folder.Name)
		if err != nil {
			return nil, err
		}
		for _, f := range files {
			if id, err := ParseBatchID(strings.TrimSuffix(f.Name, ".keys")); err == nil && id.file() == folder.Name+"/"+f.Name {
				batches = append(batches, id)
			}
		}
	}
	return batches, err
}
