package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"strconv"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/snapshot"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/journal"
	"graven/internal/util/iox"
)

// The versions of a [Listing].
const (
	Version        = 1
	VersionEvicted = 2 // it has Evicted, and is sent only to a receiver that has asked for that
)

// Listing is what a replica says of its files at one commit. Nothing in it is trusted.
type Listing struct {
	Version    int    `json:"version"`
	Size       uint64 `json:"size"`       // records
	Checkpoint []byte `json:"checkpoint"` // of that size

	Log   []File `json:"log"`
	Open  []File `json:"open,omitempty"`  // open blocks
	Stubs []File `json:"stubs,omitempty"` // of disposed blocks; the log names the other sealed ones
	Index []File `json:"index,omitempty"`
	State []File `json:"state,omitempty"` // the files of one set of pages

	// Evicted has the stubs of the blocks that the replica has evicted.
	Evicted []File `json:"evicted,omitempty"`

	// Dropped has the SHA-256 of index files that the replica no longer needs, but that the roots of segments cover.
	Dropped map[string]record.ID `json:"dropped,omitempty"`
}

// File is the beginning of a file in a vault's folder.
type File struct {
	Name string `json:"name"`
	Size int64  `json:"size"` // bytes
}

// Part asks for the bytes of a file from an offset up to its listed size.
type Part struct {
	File
	From  int64         `json:"from,omitempty"`
	Block *record.Block `json:"block,omitempty"` // the record of a sealed block
	// Local asks for [base.ErrNotFound] in place of a block that was evicted after it was listed.
	Local bool `json:"local,omitempty"`
}

// The names that may be copied. None leads to a key.
var (
	logName     = regexp.MustCompile(`^log/log-[0-9a-f]{16}\.jsonl$`)
	openName    = regexp.MustCompile(`^blocks/open/([a-z0-9][a-z0-9._-]*)-([0-9]{8,16})\.blk$`)
	stubName    = regexp.MustCompile(`^blocks/disposed/[0-9a-f]{64}\.stub$`)
	evictedName = regexp.MustCompile(`^blocks/evicted/[0-9a-f]{64}\.stub$`)
	indexName   = regexp.MustCompile(`^index/(?:keys|ids|log|shard-[0-9a-f]{3})/([0-9])-([0-9]{8})\.seg$`)
	stateName   = regexp.MustCompile(`^state/[0-9]{8}\.pages$`)
)

// parseOpenName returns the header of the open block that a file holds.
func parseOpenName(name string, vault record.VaultID) (h block.Header, ok bool) {
	m := openName.FindStringSubmatch(name)
	if m == nil {
		return h, false
	}
	number, _ := strconv.ParseUint(m[2], 10, 64) // it has at most 16 digits
	return block.Header{Vault: vault, Class: m[1], Number: number}, true
}

// recordWithin bounds the wait for the records of index segments. Without them a copy is only slower.
const recordWithin = 2 * time.Second

// List describes the files of a vault at its newest commit. It stops writers only while it takes that position.
// [base.ErrConflict]: this replica cannot be a source now.
func List(ctx context.Context, v *vault.Vault) (*Listing, error) {
	l := v.Ledger()
	_ = v.SaveState()     // with older pages a copy is only slower
	if l.SegmentsWait() { // only the leader can record them
		limited, cancel := context.WithTimeout(ctx, recordWithin)
		_, _ = v.Committer().Ask(limited, &vault.Errand{Segments: true})
		cancel()
	}
	for {
		list := &Listing{Version: Version}
		w, end, next := cut(v, list)
		if w != nil {
			return list, list.complete(w, end)
		}
		if _, err := v.Await(ctx, next-1); err != nil {
			return nil, err
		}
	}
}

// cut lists the blocks, and returns the view that they belong to and the end of its log. The view is nil if the
// newest group, which ends before record next, is filed but not signed yet.
func cut(v *vault.Vault, list *Listing) (w *ledger.View, end journal.Pos, next uint64) {
	defer v.PauseWriting()()
	l := v.Ledger()
	if w, next = v.View(), l.Journal.Next(); w.Size() != next {
		return nil, end, next
	}
	for _, b := range l.Blocks.OpenBlocks() {
		name := fmt.Sprintf("%s-%08d.blk", b.Class, b.Number)
		list.Open = append(list.Open, File{"blocks/open/" + name, l.Blocks.OpenSize(name)})
	}
	for _, id := range l.Blocks.Stubs() {
		list.Stubs = append(list.Stubs, File{Name: block.StubFile(id)})
	}
	return w, l.Journal.Tail(), next
}

// complete adds what needs no lock. next is where the record after the view goes.
func (list *Listing) complete(w *ledger.View, next journal.Pos) (err error) {
	l := w.Ledger()
	switch {
	case len(w.Note()) == 0:
		return fmt.Errorf("vault %q: %w: this replica has not caught up with its signer", l.Name, base.ErrConflict)
	case l.Blocks.Unconfirmed():
		return fmt.Errorf("vault %q: %w: this replica has not caught up with its disposals", l.Name, base.ErrConflict)
	}
	list.Size, list.Checkpoint = w.Size(), w.Note()
	if both, err := w.Cosigned(); err == nil {
		list.Checkpoint = both.Note()
	}
	entries, err := l.Dir.ReadDir("log")
	if err != nil {
		return err
	}
	var full, stubs, index, state []string
	for _, e := range entries {
		if first, ok := journal.ParseName(e.Name); ok && first < next.File {
			full = append(full, vaultdir.LogName(first))
		}
	}
	for _, f := range list.Stubs {
		stubs = append(stubs, f.Name)
	}
	if set, ok := l.Pages.Before(list.Size); ok {
		state, _ = l.Pages.Files(set) // it fails if the set has just gone
	}
	if index, err = l.Index.Files(base.NoLimit); err != nil {
		return err
	}
	list.Log, list.Stubs, list.Index, list.State = sized(l, full), sized(l, stubs), sized(l, index), sized(l, state)
	if next.Offset > 0 {
		list.Log = append(list.Log, File{vaultdir.LogName(next.File), next.Offset})
	}
	if len(list.State) != len(state) {
		list.State = nil
	}
	list.Dropped = snapshot.RememberedIDs(l)
	return nil
}

// sized returns files with their sizes. It leaves out those that are gone.
func sized(l *ledger.Ledger, names []string) (files []File) {
	for _, name := range names {
		if info, err := l.Dir.Stat(name); err == nil {
			files = append(files, File{name, info.Size})
		}
	}
	return files
}

// Send writes a part of a file. [base.ErrNotFound] says that the file has gone since it was listed, and comes before
// the first byte. Second copies take the place of artifacts that are damaged here, and an evicted block is read
// from the archive.
func Send(l *ledger.Ledger, p Part, to io.Writer) (err error) {
	h, open := parseOpenName(p.Name, l.Genesis.Vault)
	isEvicted := func() bool { return l.Blocks.Where(p.Block.ID) == block.Evicted }
	switch {
	case p.From < 0 || p.From > p.Size:
		return fmt.Errorf("%w: bytes %d to %d of %q", base.ErrInvalid, p.From, p.Size, p.Name)
	case p.Block != nil && p.Local && isEvicted():
		err = fs.ErrNotExist
	case p.Block != nil && (hasSecondCopies(l) || isEvicted()):
		_, err = l.Blocks.CopySealed(*p.Block, iox.SkipFirst(to, p.From))
	case p.Block != nil:
		p.Name = block.SealedFile(p.Block.ID)
		if err = sendPlain(l, p, to); errors.Is(err, fs.ErrNotExist) && !p.Local && isEvicted() { // just now
			_, err = l.Blocks.CopySealed(*p.Block, iox.SkipFirst(to, p.From))
		}
	case open:
		err = sendOpen(l, h, p, to)
	case logName.MatchString(p.Name), stubName.MatchString(p.Name), evictedName.MatchString(p.Name), indexName.MatchString(p.Name), stateName.MatchString(p.Name):
		err = sendPlain(l, p, to)
	default:
		return fmt.Errorf("%w: %q is not a file that replicas copy", base.ErrInvalid, p.Name)
	}
	if block.IsDisposed(err) || errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s: %w", p.Name, base.ErrNotFound)
	}
	return base.WrapDamage(err)
}

func sendPlain(l *ledger.Ledger, p Part, to io.Writer) error {
	f, err := l.Dir.Open(p.Name)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.CopyBuffer(to, io.NewSectionReader(f, p.From, p.Size-p.From), make([]byte, bufferFor(p.Size-p.From)))
	return err
}

// sendOpen sends the beginning of a block that was open when it was listed, and may have been sealed since.
func sendOpen(l *ledger.Ledger, h block.Header, p Part, to io.Writer) error {
	f, err := l.Dir.Open(p.Name)
	if id, _, sealed := l.Blocks.SealedOf(h.Class, h.Number); sealed && errors.Is(err, fs.ErrNotExist) {
		f, err = l.Dir.Open(block.SealedFile(id))
	}
	if err != nil {
		return err
	}
	defer f.Close()
	if !hasSecondCopies(l) {
		_, err = io.CopyBuffer(to, io.NewSectionReader(f, p.From, p.Size-p.From), make([]byte, bufferFor(p.Size-p.From)))
		return err
	}
	to, header := iox.SkipFirst(to, p.From), block.AppendHeader(nil, h)
	if _, err := to.Write(header); err != nil {
		return err
	}
	walk := vaultdir.OpenWalk{Name: p.Name, In: f, Mend: func(id record.ID) []byte {
		second, _ := l.Blocks.ReadHealed(id) // without one the walk reports the damage
		return second
	}}
	return walk.CopyRange(to, int64(len(header)), p.Size)
}

// hasSecondCopies reports whether some artifact may have been repaired by a second copy.
func hasSecondCopies(l *ledger.Ledger) bool {
	there, _ := l.Dir.Exists("blocks/healed")
	return there
}

// bufferFor returns the size of a buffer for copying so many bytes.
func bufferFor(size int64) int { return int(min(max(size, 1), 512<<10)) }
