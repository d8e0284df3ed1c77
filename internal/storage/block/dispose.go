package block

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"graven/internal/format/record"
	"graven/internal/storage/flaw"
	"graven/internal/storage/fsx"
)

// Disposed is the error of a read from a block that has a stub. Only the ledger can tell whether a record allows that.
type Disposed struct {
	Block    record.ID // zero for a placeholder in an open block, see [Store.Placeholder]
	Seq      uint64    // the record that the stub names
	Size     int64     // of the artifact
	Artifact record.ID // zero unless one artifact was read
}

func (d *Disposed) Error() string {
	if d.Seq == 0 {
		return "the artifact was disposed of by a record that has not arrived yet"
	}
	return fmt.Sprintf("block %v was disposed of by record %d", d.Block, d.Seq)
}

// IsDisposed reports whether an error is a [*Disposed].
func IsDisposed(err error) bool { return errors.As(err, new(*Disposed)) }

// stubs is what a store knows of disposed blocks.
type stubs struct {
	dir   fsx.Dir
	vault record.VaultID

	none bool // the folder did not exist when the store was opened

	mu        sync.Mutex
	known     map[record.ID]bool  // whether the blocks that were asked about have a stub; it counts even if their file is still there
	offered   map[OpenBlock]*Stub // see Store.OfferStub
	expecting bool                // the file expectingName exists
}

// openStubs does not list the stubs, which grow with the vault's age. A folder that cannot be read shows when a block is
// missed.
func openStubs(dir fsx.Dir, vault record.VaultID) *stubs {
	s := &stubs{dir: dir, vault: vault, known: map[record.ID]bool{}, offered: map[OpenBlock]*Stub{}}
	if there, err := dir.Exists("disposed"); !there && err == nil {
		s.none = true
		return s
	}
	s.expecting, _ = dir.Exists(expectingName)
	return s
}

// has looks at the disk only the first time that it is asked about a block.
func (s *stubs) has(id record.ID) bool {
	s.mu.Lock()
	there, asked := s.known[id]
	s.mu.Unlock()
	if asked || s.none {
		return there
	}
	there, err := s.dir.Exists(stubName(id))
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil && !s.known[id] {
		s.known[id] = there
	}
	return s.known[id]
}

func (s *stubs) add(id record.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.known[id] = true
}

func (s *stubs) read(id record.ID) (*Stub, error) {
	text, err := s.dir.ReadFile(stubName(id), MaxStub)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, flaw.Errorf("%s: %w: %w", flaw.File(StubFile(id)), ErrMissing, err)
	}
	if err != nil {
		return nil, err
	}
	st, err := ParseStub(StubFile(id), text, s.vault)
	if err == nil && st.Block.ID != id {
		return nil, &Damage{File: StubFile(id), What: "stub", Wanted: "that of block " + id.String(), Got: "that of " + st.Block.ID.String()}
	}
	return st, err
}

// write makes a stub durable.
func (s *stubs) write(st *Stub) error {
	if err := s.dir.Replace(stubName(st.Block.ID), st.Text()); err != nil {
		return err
	}
	s.add(st.Block.ID)
	return nil
}

// sealedID returns the id in the name of a sealed block's file.
func sealedID(name string) (id record.ID, ok bool) {
	base := strings.TrimSuffix(path.Base(name), ".blk")
	return id, len(base) == 2*len(id) && decodeHex(id[:], []byte(base))
}

// openFile opens a file for reading. For a sealed block that has a stub, it returns a [*stubFile].
func (f *files) openFile(name string) (fsx.File, error) {
	id, sealed := sealedID(name)
	if !sealed {
		return f.openPlain(name)
	}
	if !f.stubs.has(id) {
		file, err := f.openSealed(id)
		if !errors.Is(err, ErrMissing) {
			return file, err
		}
		if there, _ := f.dir.Exists(stubName(id)); !there { // another process may have disposed of it just now
			return nil, err
		}
		f.stubs.add(id)
	}
	st, err := f.stubs.read(id)
	if err != nil {
		return nil, err
	}
	return st.file(), nil
}

// disposed returns the error for reading an artifact from a file, or nil if the file is no stub.
func disposed(f fsx.File, size int64) error {
	if st, is := f.(*stubFile); is {
		return &Disposed{Block: st.id, Seq: st.seq, Size: size}
	}
	return nil
}

// Stubs lists the blocks that have a stub, or are known to have had one, in the order of their ids.
func (s *blockDir) Stubs() []record.ID {
	st := s.files.stubs
	entries, _ := s.dir.ReadDir("disposed") // a folder that cannot be listed shows when a block is missed
	st.mu.Lock()
	defer st.mu.Unlock()
	for _, e := range entries {
		if id, ok := ParseStubFile(StubFolder + "/" + e.Name); ok {
			st.known[id] = true
		}
	}
	var ids []record.ID
	for id, there := range st.known {
		if there {
			ids = append(ids, id)
		}
	}
	slices.SortFunc(ids, func(a, b record.ID) int { return slices.Compare(a[:], b[:]) })
	return ids
}

// ReadStub reads a block's stub, and verifies it against its own checksum.
func (s *blockDir) ReadStub(id record.ID) (*Stub, error) { return s.files.stubs.read(id) }

// StubOf returns the stub that a sealed block has, or would get. Its Seq is 0 in the second case.
func (s *blockDir) StubOf(rec record.Block) (*Stub, error) {
	if s.hasStub(rec.ID) {
		st, err := s.ReadStub(rec.ID)
		if err != nil {
			return nil, err
		}
		return st, st.Fits(rec)
	}
	return s.StubFromBlock(rec)
}

// StubFromBlock makes a stub from the file of a sealed block. Its Seq is 0.
func (s *blockDir) StubFromBlock(rec record.Block) (*Stub, error) {
	name := sealedName(rec.ID)
	f, err := s.files.openSealed(rec.ID)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	entries, end, err := s.readTOC(name, f, rec)
	if err != nil {
		return nil, err
	}
	return newStub(s.headerOf(rec), rec, entries, end), nil
}

// removal disposes of sealed blocks, evicts and recalls them, and reads their artifacts from elsewhere.
type removal struct {
	*blockDir
	store interface {
		usable() error
		Admitted(id record.ID) bool
		SealedOf(class string, number uint64) (id record.ID, count uint64, ok bool)
		copiesOf(id record.ID) ([]Ref, error)
		Present(ref Ref, id record.ID) Ref
		sharedChunk(id record.ID, known []Ref) (bool, error)
		readAt(ref Ref, id record.ID) ([]byte, error)
	}
	tempName func() string // returns a name that the next startup discards

	archive  Archive    // see SetArchive
	marked   bool       // Open met evictionMark
	removing sync.Mutex // held while a disposal, an eviction or a recall changes which files a block has

	evicting   atomic.Bool // a block was evicted since Open
	summarized stubSummaries
	late       lateCopies
}

// Dispose is told that a published record disposes of a block, and which table that record names. It gives the block its
// stub, and then removes the block's files. It may be called again, also after a crash.
func (s *removal) Dispose(rec record.Block, seq uint64, table record.ID) error {
	if err := s.store.usable(); err != nil {
		return err
	}
	s.removing.Lock()
	defer s.removing.Unlock()
	names := []string{sealedName(rec.ID), evictedName(rec.ID)}
	if rec.Number != nil {
		names = append(names, openName(rec.Class, *rec.Number)) // see Store.dropOpen
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		there, err := s.dir.Exists(name)
		return err == nil && !there
	})
	if len(names) == 0 && s.hasStub(rec.ID) {
		return nil
	}
	if s.LostTable(rec) != nil {
		return nil // nothing of the value is left, and the stub of a disposal needs the table
	}
	if err := s.ensureStub(rec, seq, table); err != nil {
		return err
	}
	// A crash before this line leaves the block. After it, the stub counts, and the next startup removes what is left.
	s.files.forget(sealedName(rec.ID))
	for _, name := range names {
		if err := s.dir.WithRules(fsx.DisposalRules()).Discard(name); err != nil {
			return err
		}
	}
	return nil
}

// SyncRemovals makes it durable that [Store.Dispose] has removed the files of some blocks. Until then, a power cut may
// bring them back.
func (s *removal) SyncRemovals(ids []record.ID) error {
	folders := []string{"open", path.Base(EvictedFolder)}
	for _, id := range ids {
		folders = append(folders, path.Dir(sealedName(id)))
	}
	slices.Sort(folders)
	for _, folder := range slices.Compact(folders) {
		if err := s.dir.SyncDiscards(folder); err != nil {
			return err
		}
	}
	return nil
}

// ensureStub makes sure that a block has an intact and durable stub.
func (s *removal) ensureStub(rec record.Block, seq uint64, table record.ID) error {
	st, err := s.ReadStub(rec.ID)
	if err == nil && st.Table == table && st.Seq == seq {
		s.files.stubs.add(rec.ID)
		return s.dir.Sync(stubName(rec.ID)) // a process that was killed may have left it in memory only
	}
	if err != nil || st.Table != table {
		if st, err = s.StubFromBlock(rec); err != nil {
			return err
		}
	}
	if st.Seq = seq; st.Table != table {
		return &Damage{File: s.files.path(sealedName(rec.ID)), What: "toc", Wanted: fmt.Sprintf("%v, as record %d says", table, seq), Got: st.Table.String()}
	}
	if err := s.dir.Sweep("disposed"); err != nil {
		return err
	}
	return s.files.stubs.write(st)
}

// dropOpen discards the open file of a block that is sealed. If the block has a stub, the file may hold the only copy of
// some artifacts. It then stays until a record has confirmed the stub.
func (s *blockDir) dropOpen(name string, sealed record.ID) error {
	if s.files.stubs.has(sealed) {
		return nil
	}
	return s.dir.Discard(name)
}

// forget closes a file, so that the system frees its space and its next reader opens the stub.
func (f *files) forget(name string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for at := f.recent.Front(); at != nil; {
		h := at.Value.(*handle)
		if at = at.Next(); h.of.name == name {
			f.evict(h)
		}
	}
}

// DisposeHealed removes the second copies of artifacts that only disposed blocks had. recorded reports whether a record
// confirms a block's stub. It returns the files that could not be removed, relative to the vault's folder, and why.
func (s *removal) DisposeHealed(recorded func(block record.ID) bool) map[string]error {
	failed := map[string]error{}
	for id := range s.secondCopies() {
		refs, err := s.store.copiesOf(id)
		needed := len(refs) == 0 || slices.ContainsFunc(refs, func(ref Ref) bool {
			_, err := s.store.readAt(ref, id)
			d, is := errors.AsType[*Disposed](err)
			return !is || !recorded(d.Block)
		})
		if err == nil && !needed {
			needed, err = s.store.sharedChunk(id, refs)
		}
		if err == nil && !needed {
			err = s.dir.WithRules(fsx.DisposalRules()).Discard(healedName(id))
		}
		if err != nil {
			failed[s.files.path(healedName(id))] = err
		}
	}
	return failed
}

// readElsewhere reads an artifact of a disposed block from a block that still has it. If none does, the error is gone.
// A copy that is damaged or lost is reported as that, because a value may still need it.
func (s *removal) readElsewhere(id record.ID, gone error) ([]byte, error) {
	refs, err := s.store.copiesOf(id)
	if err != nil {
		return nil, err
	}
	for _, ref := range refs {
		b, err := s.store.readAt(ref, id)
		if a, is := errors.AsType[away](err); is {
			b, err = s.readAway(a.remnant, ref, id)
		}
		switch {
		case err == nil:
			return b, nil
		case IsDisposed(err):
			if b := s.readArriving(err, ref); b != nil {
				return b, nil
			}
			gone = laterDisposal(gone, err)
			continue
		}
		if healed, err := s.readHealed(id, ref.Size()); err == nil {
			return healed, nil
		}
		gone = err
	}
	return nil, gone
}

// laterDisposal returns next if both errors are disposals and next is the later one. Only the last disposal of a value
// covers all of its records.
func laterDisposal(err, next error) error {
	a, both := errors.AsType[*Disposed](err)
	if b, is := errors.AsType[*Disposed](next); both && is && a.Seq != 0 && b.Seq > a.Seq {
		return next
	}
	return err
}

// BlockOf returns the numbered block of a class that holds an artifact, whether it is open, sealed or disposed of.
func (s *Store) BlockOf(class string, id record.ID) (number uint64, offset int64, err error) {
	ref, ok, err := s.Lookup(class, id)
	if err == nil && !ok {
		err = fmt.Errorf("%w: %v in class %s", ErrNotFound, id, class)
	}
	if err != nil {
		return 0, 0, err
	}
	number, offset = s.Start(class, ref)
	return number, offset, nil
}

// eachUnnamed visits the sealed blocks and the stubs whose blocks are not loaded.
func (s *Store) eachUnnamed(visit func(id record.ID)) {
	s.CheckNames(func(*Damage) {}, visit)
	loaded := s.loadedIDs()
	evicted, _ := s.evictedStubs() // listed after the blocks, so that none slips between the two
	for _, id := range append(evicted, s.Stubs()...) {
		if !loaded[id] && !s.Admitted(id) {
			visit(id)
		}
	}
}
