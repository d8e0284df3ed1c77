package filetree

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"graven/cmd/graven/internal/files/steady"
	"graven/cmd/graven/internal/files/treemeta"
	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// ImportOptions say what an import does. The functions may be nil.
type ImportOptions struct {
	Prefix   string // of all keys; with Delete it must be empty or end with a slash
	Exclude  []Pattern
	Type     string // the media type of all files; empty: by extension
	Metadata bool   // record modes, times, links and folders
	Delete   bool   // delete the keys of files that are gone
	DryRun   bool   // call Planned and write nothing

	MailDates bool      // with Metadata: record the date in a mail's header in place of its modification time
	Now       time.Time // a later date of a file is not plausible
	// Memory is a file in which the import notes what it has found equal, so that the next one need not download it. It may be empty.
	Memory string
	// Destination names the log, and the class and data subject of this import. A note in Memory that a file was sent counts
	// only for the same one. It is empty for a vault that every import may read.
	Destination string

	AllowEmpty bool // with Delete: accept a tree, or a folder in it, without files

	Store fs.FileInfo // the store's own folder, which is skipped; may be nil

	// Filed reports whether the version of a key that record seq wrote has the class and the data subject of this
	// import. If not, the file is stored again.
	Filed func(key string, seq uint64) bool
	// ClassOf returns the class to which a key is bound. A transaction has keys of only one.
	ClassOf func(key []byte) string
	// RulesOf returns the rules of the class that a key will get, or the zero value if they are unknown.
	RulesOf func(key []byte) retention.Class
	// NoMetadata says why the vault cannot have metadata under a key, or returns "".
	NoMetadata func(key []byte) string

	// Warn gets what is probably a mistake: files that are stored again although they may be unchanged, and mass deletions.
	Warn func(text string)

	Skipped  func(path, why string)
	Failed   func(err error) // receives the cause of each failure that Skipped describes
	Planned  func(Action) error
	Progress func(files int, done, total int64)
}

// Action is a change that a dry run found.
type Action struct {
	Verb string // "store", "delete", or "record" for a change of metadata alone
	Key  string // of a folder: with a trailing slash
}

// ImportResult counts what an import did, or would do.
type ImportResult struct {
	Stored, Unchanged int // files
	Deleted           int // keys of files, and recorded links and folders
	Recorded          int // metadata entries written
	Excluded          int // paths that matched a pattern; a folder counts once
	Skipped           int // paths of a type that is not imported, that vanished, or whose value was erased
	Failed            int // paths that should have been stored or deleted and were not
	Denied            int // those of Failed that the vault policy or a grant forbids
	Damaged           int // those of Failed whose stored value is missing

	// StaleMetadata is set if Metadata was not, and the files differ from what was recorded earlier.
	StaleMetadata bool
}

// ErrUnrelated is the error of an import with Delete and no prefix into a vault that has none of the
// tree's files. It would delete every key, which is almost certainly a mistake.
var ErrUnrelated = errors.New("none of the vault's keys is a file of this folder, so all of them would be deleted")

// errWriteOnce is the reason for a change that is not even sent to the vault.
var errWriteOnce = fmt.Errorf("%w: the vault policy makes its key write-once, so it cannot be changed or deleted", base.ErrDenied)

// importer is one import in progress.
type importer struct {
	*Tree
	ctx   context.Context
	vault Vault
	known *listing // nil if the import does not need to list the prefix
	batch batch
	meter meter

	lookups     int
	listedAhead map[string]*version // see listPrefix

	replacedIn map[string]bool // the folders in which a file got a new value
	repeats    map[string]bool // the reasons for storing files again that were reported
	deletions  deletionTally

	dates         dateTally
	memory        *memory
	blind         bool                 // the caller may not look up some key, so only the memory knows what was sent
	sent          int                  // how many of the memory's digests only such a caller needs
	wasUsed       func() bool          // whether the prefix had a key, or a deleted one, before this import
	lacksMetadata bool                 // that of a folder could not be stored, which the next import must report again
	encrypted     map[string]record.ID // the ids of the files that were stored in an encrypted class, by their keys
}

// Import writes the tree to a vault, in transactions of limited size. If ctx ends, Import commits the
// files that it has read and returns the result so far with the context's error.
func (t *Tree) Import(ctx context.Context, v Vault) (ImportResult, error) {
	im := &importer{
		Tree: t, ctx: ctx, vault: v,
		batch: batch{vault: v, dryRun: t.o.DryRun, askFirst: t.o.DryRun, classOf: t.o.ClassOf},
		meter: meter{show: t.o.Progress, total: t.bytes},

		replacedIn: map[string]bool{}, repeats: map[string]bool{},
		memory: loadMemory(t.o.Memory), encrypted: map[string]record.ID{},
	}
	im.wasUsed = sync.OnceValue(im.prefixIsUsed)
	err := im.run()
	im.warnOfDates()
	if ctx.Err() != nil && errors.Is(err, ctx.Err()) {
		err = cmp.Or(im.batch.flush(ctx), err)
	}
	if !t.o.DryRun && t.o.Memory != "" {
		err = cmp.Or(err, im.remember(err == nil))
	}
	im.batch.discard()
	return t.result, err
}

func (im *importer) remember(complete bool) error {
	if complete {
		im.rememberWrites()
	}
	err := im.memory.save(complete)
	if err != nil && im.blind {
		return fmt.Errorf("%w: %w", errBlind, err)
	} else if err != nil && len(im.memory.kept) > im.sent {
		im.warn(fmt.Sprintf("the next import must download encrypted values and metadata to compare them, because this one could not save its digests: %v", err))
	}
	return nil
}

func (im *importer) run() (err error) {
	if im.top.held {
		return nil
	}
	if im.o.Delete || im.o.Metadata {
		if im.known, err = list(im.ctx, im.vault, im.o.Prefix); err != nil {
			return fmt.Errorf("listing the keys under the prefix, which --delete and --metadata require: %w", err)
		}
	}
	if im.o.Delete {
		if err := im.checkDelete(); err != nil {
			return err
		}
	}
	err = im.top.walk("", func(n *node, path string) error {
		if n.Kind != treemeta.File || im.ctx.Err() != nil {
			return im.ctx.Err()
		}
		im.meter.begin(n.size)
		defer im.meter.end()
		return im.file(n, path)
	})
	if err == nil && im.o.Delete {
		err = im.deleteGone()
	}
	if err == nil {
		err = im.batch.flush(im.ctx)
	}
	im.warn(im.deletions.warnings()...)
	im.top.holdErasedFolders()
	if err == nil && im.known != nil && !im.knowsMetadata() {
		err = im.recordMetadata()
	}
	if err == nil && !im.o.Metadata {
		im.result.StaleMetadata = im.metadataIsStale()
	}
	return cmp.Or(err, im.ctx.Err())
}

// file adds one file to the batch, unless its key has these bytes already.
func (im *importer) file(n *node, path string) error {
	in, err := im.open(n, path)
	if err != nil {
		im.fail(n, path, err)
	}
	if in == nil {
		return nil
	}
	defer in.Close()
	if IsPrivateKey(in) {
		im.fail(n, path, errPrivateKey)
		return nil
	}
	if im.o.MailDates {
		im.takeMailDate(n, in, path)
	}
	key := im.o.Prefix + path
	old, denied := im.lookup(key)
	if denied && !im.blind {
		if err := im.beginBlind(key); err != nil {
			return err
		}
	}
	if im.wasDestroyedAsExpired(n, old) {
		n.held = true
		im.result.Skipped++
		im.dates.destroyed.add(path)
		if im.o.Destination != "" {
			_, _ = im.wasSent(key, in, n.size) // it keeps the note, unless the file cannot be read
		}
		return nil
	}
	same, err := im.unchanged(old, in, n.size)
	if denied {
		same, err = im.wasSent(key, in, n.size)
	} else if !same && err == nil {
		err = im.checkNotErased(key, old, in, n.size)
	}
	if same && im.isDatedLater(n, old) {
		same = false
		im.warnOfRepeat("their own dates are later than those from which their stored versions count", key, nil)
	}
	switch {
	case im.ctx.Err() != nil:
		return im.ctx.Err()
	case errors.Is(err, errErased):
		n.erased = true
		im.skip(n, path, err.Error())
		return nil
	case err != nil:
		n.erased = errors.Is(err, errMayBeErased)
	case same:
		im.result.Unchanged++
		return nil
	case old != nil && old.isPart():
		err = errors.New("its key holds the folder's metadata; rename or exclude the file")
	case old != nil && im.batch.askFirst && im.vault.WriteOnce([]byte(key)):
		err = errWriteOnce
	}
	if err != nil {
		im.fail(n, path, readFailure(err))
		return nil
	}
	change := Change{Key: []byte(key), Value: unread{}, Type: im.typeOf(n, path)}
	if !im.o.DryRun {
		change.Value, err = im.vault.Stage(im.ctx, change.Key, steady.NewReader(in), im.meter.add)
		if why := faultOfFile(err, in, n.size); why != nil {
			im.fail(n, path, why)
			return nil
		}
		if err != nil {
			return cmp.Or(im.ctx.Err(), err)
		}
	}
	return im.batch.add(im.ctx, job{
		changes: []Change{change}, replaces: old != nil,
		refused: func(err error) { im.fail(n, path, err) },
		done: func() error {
			n.stored = true
			if im.noteSent(key, change.Value.ID()); !denied && im.rulesOf(key).Encrypt {
				im.encrypted[key] = change.Value.ID()
			}
			if old != nil {
				im.replacedIn[folderOf(path)] = true
			}
			im.result.Stored++
			return im.plan("store", key)
		},
	})
}

// faultOfFile returns the reason if staging failed because of this file, and nil if the error would
// also meet other files.
func faultOfFile(err error, in *os.File, size int64) error {
	if _, refused := errors.AsType[*RefusedError](err); refused || err == nil {
		return err
	}
	read, isPath := errors.AsType[*fs.PathError](err)
	if errors.Is(err, steady.ErrChanged) || errors.Is(err, base.ErrLimit) || isPath && read.Path == in.Name() {
		return readFailure(err)
	}
	if now, err := in.Stat(); err == nil && now.Size() < size {
		return steady.ErrChanged // an upload met the end of the file too early
	}
	return nil
}

// readFailure drops the file's name from [steady.ErrChanged], because the report names the file.
func readFailure(err error) error {
	if errors.Is(err, steady.ErrChanged) {
		return steady.ErrChanged
	}
	return err
}

// open opens a file and brings n up to date. It returns nil if the path is no longer a regular file.
func (im *importer) open(n *node, path string) (*os.File, error) {
	const replaced = "it is no longer a regular file"
	seen, err := im.root.Lstat(path)
	if err != nil {
		return nil, err
	}
	if !seen.Mode().IsRegular() {
		im.skip(n, path, replaced)
		return nil, nil
	}
	in, err := im.root.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // do not wait for a pipe
	if err != nil {
		return nil, err
	}
	info, err := in.Stat()
	if err == nil && (!info.Mode().IsRegular() || !os.SameFile(seen, info)) {
		err = steady.ErrChanged
	}
	if err != nil {
		return nil, errors.Join(err, in.Close())
	}
	n.describe(info, treemeta.File)
	n.size = info.Size()
	return in, nil
}

// pathOf returns the path of a key that an import with this prefix could have written as a file.
func (im *importer) pathOf(v *version) (string, bool) {
	path := strings.TrimPrefix(v.key, im.o.Prefix)
	return path, !v.isPart() && BadName(path) == ""
}

// unrelated reports whether Delete would remove keys and keep none.
func (im *importer) unrelated() bool {
	deletes := false
	for i := range im.known.versions {
		if path, ok := im.pathOf(&im.known.versions[i]); ok {
			if im.find(path) != nil {
				return false
			}
			deletes = deletes || im.gone(path, treemeta.File)
		}
	}
	return deletes
}

// deleteGone deletes the keys of files that are gone, unless they were written after the listing.
func (im *importer) deleteGone() error {
	for i := range im.known.versions {
		v := &im.known.versions[i]
		path, ok := im.pathOf(v)
		if !ok {
			continue
		}
		if im.deletions.files++; !im.gone(path, treemeta.File) {
			continue
		}
		refused := func(err error) { im.fail(nil, path, fmt.Errorf("it is gone, but its key was not deleted: %w", err)) }
		if im.batch.askFirst && im.vault.WriteOnce([]byte(v.key)) {
			refused(errWriteOnce)
			continue
		}
		err := im.batch.add(im.ctx, job{
			changes: []Change{deletion(v.key, v.seq)}, replaces: true, refused: refused,
			done: func() error {
				v.deleted = true
				im.result.Deleted++
				im.deletions.note(im.Tree, path)
				return im.plan("delete", v.key)
			},
		})
		if err = cmp.Or(err, im.ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

func deletion(key string, seq uint64) Change {
	return Change{Key: []byte(key), If: &record.Cond{Kind: record.AtSeq, Seq: seq}}
}

func (im *importer) plan(verb, key string) error {
	if !im.o.DryRun || im.o.Planned == nil {
		return nil
	}
	return im.o.Planned(Action{verb, key})
}

func (im *importer) warn(texts ...string) {
	for _, text := range texts {
		if im.o.Warn != nil {
			im.o.Warn(text)
		}
	}
}
