package mirror

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/oversight/witness"
	"graven/internal/storage/fsx"
	"graven/internal/storage/tilestore"
	"graven/internal/util/slicex"
	"graven/internal/wire/tlog"
)

// The files of a copy (docs/format.md §16). Full bundles are those of C2SP. The tail is
//
//	graven-mirror 1 <entries> <root>\n      how many are durable, and the root of their tree
//	<bundle>                                those of them that fill no bundle
const (
	copiesFolder   = witness.CopiesFolder
	tailFile       = "tail"
	checkpointFile = "checkpoint"
	tailHeader     = "graven-mirror 1 %d %s\n"
)

var rules = fsx.Rules{
	{Pattern: copiesFolder + "/*/entries/**", Verbs: fsx.Replace}, // by the same bytes, behind a crash
	{Pattern: copiesFolder + "/*/tile/**", Verbs: fsx.Publish | fsx.Discard},
	{Pattern: copiesFolder + "/*/" + tailFile, Verbs: fsx.Replace},
	{Pattern: copiesFolder + "/*/" + checkpointFile, Verbs: fsx.Replace},
}

func bundleFile(index uint64) string {
	return strings.TrimPrefix(merkle.EntriesPath(index, merkle.TileWidth), "tile/")
}

// logCopy is what is here of a log.
type logCopy struct {
	origin string
	keys   []proof.VKey // each signs for the log
	dir    fsx.Dir
	log    *slog.Logger
	tiles  *tilestore.Store

	mu      sync.Mutex // held while files are written
	durable uint64     // guarded by mu: the entries that the tail file tells of

	// These change under mu, and are read by others without it.
	received atomic.Pointer[received] // nil: the copy could not be read
	cosigned atomic.Pointer[cosigned] // durable; nil: nothing yet

	failed      atomic.Pointer[error] // why nothing is cosigned until the next start; nil: it is
	fetching    sync.Mutex            // held while values are fetched
	lacksValues atomic.Bool           // that has failed the last time
}

// received is the entries that have come. It does not change.
type received struct {
	*tilestore.Reader
	tail [][]byte // those behind the last full bundle
}

// cosigned is the mirror's own checkpoint. It does not change.
type cosigned struct {
	checkpoint
	seconds uint64 // time of the cosignatures, POSIX
}

// refuse ends the cosigning of a log until the next start, unless the disk is only full. It returns why.
func (l *logCopy) refuse(why error) error {
	if errors.Is(why, fsx.ErrNoSpace) || errors.Is(why, fsx.ErrTooManyFiles) {
		l.log.Error("not enough disk space or file descriptors for a log", "log", l.origin, "why", why)
		return errRoom
	}
	if l.failed.CompareAndSwap(nil, &why) {
		l.log.Error("a log will not be cosigned until the mirror is restarted", "log", l.origin, "folder", l.dir.Path(), "why", why)
	}
	return why
}

// usable says why nothing can be added.
func (l *logCopy) usable() error {
	if why := l.failed.Load(); why != nil {
		return *why
	}
	if l.received.Load() == nil {
		return errRoom // at the start
	}
	return nil
}

func damaged(file, format string, args ...any) error {
	return fmt.Errorf("%w: %s: %s; move the copy's folder away, and the log will upload everything again", base.ErrDamaged, file, fmt.Sprintf(format, args...))
}

// found reads a file at the start; nil: there is none. What a killed process left may be gone after
// a power cut, so who builds on it makes it last.
func (l *logCopy) found(name string, most int64) ([]byte, error) {
	b, err := l.dir.ReadFile(name, most)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return append([]byte{}, b...), l.dir.Sync(name)
}

// load reads the copy. pending is the size of the pending checkpoint.
func (l *logCopy) load(own []proof.VKey, pending uint64) error {
	if err := l.loadEntries(); err != nil {
		return err
	}
	note, err := l.found(checkpointFile, proof.MaxNote)
	if err != nil {
		return err
	}
	if note != nil {
		head, seconds, err := proof.OpenAnyCosigned(note, own...)
		if err == nil {
			err = l.holds(head)
		}
		if err != nil {
			return damaged(checkpointFile, "%v", err)
		}
		l.cosigned.Store(&cosigned{checkpoint{head, note}, seconds})
	}
	if pending < l.durable {
		return fmt.Errorf("%w: the mirror has %d entries, but the pending checkpoint under logs/ has size %d; replace it with the log's newest checkpoint", base.ErrDamaged, l.durable, pending)
	}
	return nil
}

// loadEntries reads the tail, and the tree that it stands on.
func (l *logCopy) loadEntries() error {
	text, err := l.found(tailFile, tlog.MaxBundle+128)
	if err != nil {
		return err
	}
	root, tail := merkle.EmptyRoot().String(), [][]byte(nil)
	if text != nil {
		_, bundle, _ := bytes.Cut(text, []byte{'\n'})
		if _, err = fmt.Fscanf(bytes.NewReader(text), tailHeader, &l.durable, &root); err == nil {
			tail, err = tlog.Entries(bundle)
		}
		if err != nil || uint64(len(tail)) != l.durable%merkle.TileWidth {
			return damaged(tailFile, "the file begins with %.40q and has %d entries, expected version 1 and the number of entries that its header states", text, len(tail))
		}
	}
	if l.tiles, err = tilestore.Open(l.dir.Sub("tile")); err != nil {
		return err
	}
	if l.tiles.Resume(l.durable, leavesOf(tail)) != nil || l.tiles.Snapshot().Root().String() != root {
		if err := l.rebuild(tail); err != nil {
			return err
		}
	}
	if got := l.tiles.Snapshot().Root(); got.String() != root {
		return damaged(tailFile, "the file states root %s, but the %d entries have root %v", root, l.durable, got)
	}
	l.received.Store(&received{l.tiles.Snapshot(), tail})
	return l.tiles.Sweep()
}

// rebuild makes all tiles again from the entries.
func (l *logCopy) rebuild(tail [][]byte) (err error) {
	if err = l.dir.DiscardAll("tile"); err == nil {
		l.tiles, err = tilestore.Open(l.dir.Sub("tile"))
	}
	full := l.durable - uint64(len(tail))
	for from := uint64(0); from < full && err == nil; from += tilestore.MaxLeaves {
		var leaves []merkle.Hash
		if leaves, err = l.leaves(from, min(full, from+tilestore.MaxLeaves)); err == nil {
			l.tiles.Append(leaves)
			err = l.tiles.Flush()
		}
	}
	if err == nil {
		l.tiles.Append(leavesOf(tail))
	}
	return err
}

func leavesOf(entries [][]byte) []merkle.Hash {
	return slicex.Map(entries, merkle.LeafHash)
}

// readBundle reads a full one. Nothing in it is verified.
func (l *logCopy) readBundle(index uint64) ([][]byte, error) {
	b, err := l.dir.ReadFile(bundleFile(index), tlog.MaxBundle)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if entries, _ := tlog.Entries(b); len(entries) == merkle.TileWidth {
		return entries, nil
	}
	return nil, badBundle(index)
}

func badBundle(index uint64) error {
	return fmt.Errorf("%w: %[2]s is missing, or differs from what the log has signed; replace it with the log's tile/%[2]s", base.ErrDamaged, bundleFile(index))
}

// leaves hashes the entries of full bundles.
func (l *logCopy) leaves(from, to uint64) (leaves []merkle.Hash, err error) {
	for index := from / merkle.TileWidth; index < to/merkle.TileWidth; index++ {
		entries, err := l.readBundle(index)
		if err != nil {
			return nil, err
		}
		leaves = append(leaves, leavesOf(entries)...)
	}
	return leaves, nil
}

// mending does something with tiles, and again for each damaged one that it could make anew.
func (l *logCopy) mending(do func() error) error {
	for tries := 8; ; tries-- {
		err := do()
		d, is := errors.AsType[*tilestore.DamageError](err)
		if !is || tries == 0 {
			return err
		}
		if err := l.tiles.Rebuild(d.Tile, l.leaves); err != nil {
			return err
		}
	}
}

// tile is the first hashes of one, verified.
func (l *logCopy) tile(id merkle.TileID, width int) (hashes []merkle.Hash, err error) {
	err = l.mending(func() error {
		hashes, err = l.received.Load().Tile(id, width)
		return err
	})
	return hashes, err
}

// bundle is the first entries of one, verified.
func (l *logCopy) bundle(index uint64, width int) ([]byte, error) {
	if r := l.received.Load(); index == r.Size()/merkle.TileWidth {
		return tlog.Bundle(r.tail[:width]), nil
	}
	entries, err := l.readBundle(index)
	if err != nil {
		return nil, err
	}
	want, err := l.tile(merkle.TileID{Index: index}, width)
	if err != nil || !slices.Equal(want, leavesOf(entries[:width])) {
		return nil, cmp.Or(err, badBundle(index))
	}
	return tlog.Bundle(entries[:width]), nil
}

// holds demands that a checkpoint is over entries that are durable here.
func (l *logCopy) holds(head proof.Checkpoint) error {
	if head.Origin != l.origin || head.Size > l.durable {
		return fmt.Errorf("%w: the checkpoint is of %q at size %d, but the mirror has %d entries of %q", base.ErrDamaged, head.Origin, head.Size, l.durable, l.origin)
	}
	root, err := merkle.RootFrom(head.Size, merkle.TileHashReader(head.Size, l.tile))
	if err == nil && root != head.Root {
		err = fmt.Errorf("%w: the first %d entries have root %v, a checkpoint says %v", base.ErrDamaged, head.Size, root, head.Root)
	}
	return err
}

// add takes the verified entries of a package, which begin at or before the first one that is missing.
func (l *logCopy) add(start uint64, entries [][]byte, leaves []merkle.Hash) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.received.Load()
	had := r.Size() - start // somebody else may have brought them
	if err := l.usable(); err != nil || had >= uint64(len(entries)) {
		return err
	}
	tail := slices.Clone(r.tail)
	for _, e := range entries[had:] {
		tail = append(tail, bytes.Clone(e)) // without the rest of its package
	}
	if len(tail) == merkle.TileWidth {
		if err := l.dir.Replace(bundleFile(start/merkle.TileWidth), tlog.Bundle(tail)); err != nil {
			return l.refuse(err)
		}
		tail = nil
	}
	l.tiles.Append(leaves[had:])
	l.received.Store(&received{l.tiles.Snapshot(), tail})
	return nil
}

// save makes all that has come durable. A crash before the tail is replaced leaves bundles and tiles
// behind the old one, which are written again with the same bytes.
func (l *logCopy) save() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.received.Load()
	if err := l.usable(); err != nil || r.Size() == l.durable {
		return err
	}
	err := l.mending(l.tiles.Flush)
	if err == nil {
		err = l.dir.Replace(tailFile, append(fmt.Appendf(nil, tailHeader, r.Size(), r.Root()), tlog.Bundle(r.tail)...))
	}
	if err != nil {
		return l.refuse(err)
	}
	l.durable = r.Size()
	l.received.Store(&received{l.tiles.Snapshot(), r.tail}) // without the tiles that are on the disk now
	return nil
}

// errPassed: a greater size was cosigned meanwhile.
var errPassed = errors.New("a larger checkpoint is already cosigned")

// cosign makes a checkpoint the mirror's own, and returns the lines of the signatures.
func (l *logCopy) cosign(c checkpoint, cosigners []*proof.Cosigner, now time.Time) ([]byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	last := cmp.Or(l.cosigned.Load(), &cosigned{})
	if err := l.usable(); err != nil || c.Size < last.Size {
		return nil, cmp.Or(err, errPassed)
	}
	if err := l.holds(c.Checkpoint); err != nil {
		return nil, l.refuse(err)
	}
	note, err := proof.ParseNote(c.note)
	if err != nil {
		return nil, err
	}
	// The checkpoint may be the mirror's own, which it then signs anew.
	note.Sigs = slices.DeleteFunc(note.Sigs, func(s proof.NoteSignature) bool {
		return slices.ContainsFunc(cosigners, func(c *proof.Cosigner) bool { return s.Name == c.Key().Name() && s.ID == c.Key().ID() })
	})
	next := &cosigned{c, max(uint64(max(now.Unix(), 1)), last.seconds)}
	lines, err := witness.Cosign(cosigners, &note, c.Checkpoint, next.seconds)
	if err != nil {
		return nil, err
	}
	if next.note = note.Bytes(); len(next.note) > proof.MaxNote {
		return nil, refusal(http.StatusBadRequest, "the extension lines of %q leave no space for cosignatures in a note of %d bytes", l.origin, proof.MaxNote)
	}
	// A crash in this write leaves either checkpoint, and no signature has left for the new one.
	if !bytes.Equal(next.note, last.note) {
		if err := l.dir.Replace(checkpointFile, next.note); err != nil {
			return nil, l.refuse(err)
		}
	}
	l.cosigned.Store(next)
	return lines, nil
}
