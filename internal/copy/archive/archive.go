package archive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"graven/internal/copy/backup"
	"graven/internal/copy/backupset"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
)

// Options configure an [Archive].
type Options struct {
	// Now is the clock against which locks are compared. It may be nil.
	Now func() time.Time
}

// Archive is a place in a bucket to which a store is backed up.
type Archive struct {
	bucket Bucket
	place  Place
	now    func() time.Time

	// The constants of these names, unless a test lowers them.
	layersAbove int
	maxBuffered int64

	keepsMu sync.Mutex
	keeps   map[string]knownKeep // by vault
}

// New returns the archive at a place of a bucket. It makes no request.
func New(bucket Bucket, place Place, o Options) *Archive {
	if o.Now == nil {
		o.Now = time.Now
	}
	return &Archive{bucket: bucket, place: place, now: o.Now, layersAbove: layersAbove, maxBuffered: maxBuffered, keeps: map[string]knownKeep{}}
}

// Begin adds vaults to the archive's list, and returns the archive of each. names[0] goes to the top if no vault is
// there yet. ids has the id of every vault of the store, by name. A place with other objects is [base.ErrNotEmpty], and the
// archive of another store is [base.ErrConflict].
func (a *Archive) Begin(ctx context.Context, names []string, ids map[string]string) (map[string]*Vault, error) {
	s, err := open(ctx, &Saved{objects: a.bucket, prefix: a.place.Prefix, forBackup: true})
	if err != nil {
		return nil, err
	}
	first := len(s.List) == 0
	if first {
		s.List, err = backupset.List{names[0]}, a.checkEmpty(ctx)
	} else {
		err = s.checkOwner(ctx, ids)
	}
	if err != nil {
		return nil, fmt.Errorf("%v: %w", a.place, err)
	}
	s.List = backupset.NewList(s.List[0], append(s.List, names...)...)
	var notes []string
	if !slices.Equal(s.List, s.listed) {
		if err := a.putList(ctx, s.List, first); !first && isRefusal(err) { // a restore finds the vaults by their folders
			notes = []string{fmt.Sprintf("the list of vaults is out of date: %v", err)}
		} else if err != nil {
			return nil, err
		}
	}
	vaults := map[string]*Vault{}
	s.forBackup = false // a vault's folder gives whole indexes
	for _, name := range names {
		v := &Vault{Archive: a, name: name, dir: s.folder(name), setbacks: map[string]setback{}, notes: slices.Clone(notes)}
		if vaults[name] = v; v.readsOf() != "" {
			v.parent = s.folder(v.readsOf())
		}
	}
	return vaults, nil
}

// putList uploads the list. Of two nodes that begin an archive together, only one decides which vault is at its top.
func (a *Archive) putList(ctx context.Context, list backupset.List, first bool) error {
	text := list.Text()
	_, err := a.bucket.Put(ctx, a.place.Prefix+backupset.ListFile, bytes.NewReader(text), PutOptions{Size: int64(len(text)), IfNew: first})
	if !errors.Is(err, ErrExists) && !(first && errors.Is(err, base.ErrUnsupported)) {
		return err
	}
	there, err := folder{objects: a.bucket, prefix: a.place.Prefix}.compare(ctx, Object{Key: backupset.ListFile}, int64(len(text)), record.IDOf(text).Hex())
	switch {
	case err != nil || there.intact:
		return err
	case there.exists:
		return fmt.Errorf("%w: another backup has just begun in %v", base.ErrLocked, a.place)
	}
	return a.putList(ctx, list, false) // some servers count a delete marker as an object, or have no conditional writes
}

func (a *Archive) checkEmpty(ctx context.Context) error {
	for l, err := range a.bucket.List(ctx, a.place.Prefix) {
		if err != nil {
			return err
		}
		if !strings.HasSuffix(l.Key, "/") { // consoles create such objects to show folders
			return fmt.Errorf("%w: it holds the object %.200q, and no archive", base.ErrNotEmpty, l.Key)
		}
	}
	return nil
}

// Saved is an archive that is open for reading.
type Saved struct {
	// List names the vaults, also those whose first backup has not finished.
	List backupset.List

	objects  Objects
	prefix   string
	before   time.Time
	listed   backupset.List // what the newest intact version of the list's file says
	top      stored
	topNotes []string

	forBackup bool // see [folder]
}

// Open finds the vaults of the archive under a prefix. It ignores indexes that were uploaded at or after before, which
// may be zero. The error is [base.ErrNotFound] if there is no archive.
func Open(ctx context.Context, objects Objects, prefix string, before time.Time) (*Saved, error) {
	s, err := open(ctx, &Saved{objects: objects, prefix: prefix, before: before})
	switch {
	case err != nil:
		return nil, err
	case len(s.List) > 0:
		return s, nil
	case len(s.topNotes) > 0:
		return nil, fmt.Errorf("%w: %s", ErrIndex, s.topNotes[0])
	case !before.IsZero():
		return nil, fmt.Errorf("%w: there is no backup here that was uploaded before %s", base.ErrNotFound, before.UTC().Format(time.RFC3339))
	}
	return nil, fmt.Errorf("%w: there is no archive here", base.ErrNotFound)
}

// Describe returns the id and the size of a vault's newest backup under a prefix, or [base.ErrNotFound].
func Describe(ctx context.Context, objects Objects, prefix, name string) (backup.Info, error) {
	s, err := open(ctx, &Saved{objects: objects, prefix: prefix, forBackup: true})
	if err != nil || !slices.Contains(s.List, name) {
		return backup.Info{}, cmp.Or(err, base.ErrNotFound)
	}
	found, _, err := s.newest(ctx, name)
	if err != nil || found.index == nil {
		return backup.Info{}, cmp.Or(err, base.ErrNotFound)
	}
	return backup.Info{Vault: name, ID: found.Vault, Size: found.index.Size}, nil
}

// open relies on the list's file only for vaults without a backup, because that file has no lock.
func open(ctx context.Context, s *Saved) (_ *Saved, err error) {
	objects, prefix, before := s.objects, s.prefix, s.before
	if s.top, s.topNotes, err = (folder{objects, prefix, s.forBackup}).newest(ctx, before); err != nil {
		return nil, err
	}
	if err := s.readList(ctx); err != nil && (!s.forBackup || s.top.index == nil || errors.Is(err, ErrUnavailable) && !isRefusal(err)) {
		return nil, err
	}
	if s.top.index == nil && len(s.listed) == 0 {
		return s, nil
	}
	s.List = s.listed
	if s.top.index != nil {
		s.List = backupset.NewList(s.top.Name, s.listed...)
	}
	others, err := objects.Folders(ctx, prefix+backupset.Others+"/")
	if err != nil {
		return nil, err
	}
	for _, name := range others {
		if base.CheckName(name) != nil || slices.Contains(s.List, name) {
			continue
		}
		found, _, err := s.folder(name).newest(ctx, before)
		if err != nil && (!s.forBackup || !errors.Is(err, base.ErrUnsupported)) {
			return nil, err
		}
		if found.index != nil {
			s.List = backupset.NewList(s.List[0], append(s.List, name)...)
		}
	}
	return s, nil
}

func (s *Saved) readList(ctx context.Context) error {
	top := folder{s.objects, s.prefix, s.forBackup}
	versions, err := top.list(ctx, backupset.ListFile)
	for _, l := range versions {
		if l.Key != backupset.ListFile || !s.before.IsZero() && !l.Written.Before(s.before) {
			continue
		}
		body, _, err := s.objects.Get(ctx, top.full(l.Object), 0, -1)
		if err == nil {
			s.listed, err = backupset.ReadList(body)
			_ = body.Close() // it was only read
		}
		if !errors.Is(err, base.ErrDamaged) && !errors.Is(err, ErrNoObject) {
			return err
		}
	}
	return err
}

func (s *Saved) folder(name string) folder {
	if path := s.List.Path(name); path != "." {
		return folder{s.objects, s.prefix + path + "/", s.forBackup}
	}
	return folder{s.objects, s.prefix, s.forBackup}
}

func (s *Saved) newest(ctx context.Context, name string) (stored, []string, error) {
	if name == s.List[0] {
		return s.top, s.topNotes, nil
	}
	return s.folder(name).newest(ctx, s.before)
}

// checkOwner refuses a store that has none of the archive's vaults. A vault whose first record is unreadable has only
// its name.
func (s *Saved) checkOwner(ctx context.Context, ids map[string]string) error {
	if s.top.index == nil {
		return nil
	}
	for _, name := range s.List {
		id, has := ids[name]
		if !has {
			continue
		}
		found, _, err := s.newest(ctx, name)
		if err != nil || found.index != nil && cmp.Or(id, found.Vault) == found.Vault {
			return err
		}
	}
	return fmt.Errorf("%w: it holds a backup of vault %.40s (%s), which this store does not have", base.ErrConflict, s.top.Vault, s.top.Name)
}

// Source lets an open vault send its backup.
func Source(v *vault.Vault) backup.Source {
	return backup.Source{Name: v.Name(), Ask: func(ctx context.Context, text []byte) (io.ReadCloser, error) {
		request, err := backup.ParseHeld(text)
		if err != nil {
			return nil, err
		}
		ctx, cancel := context.WithCancel(ctx)
		r, w := io.Pipe()
		s := &sending{r, cancel, make(chan struct{})}
		go func() {
			defer close(s.done)
			w.CloseWithError(backup.Send(ctx, v, request, w))
		}()
		return s, nil
	}}
}

// sending is the output of a vault. Close waits until the vault is no longer used.
type sending struct {
	*io.PipeReader
	cancel func()
	done   chan struct{}
}

func (s *sending) Close() error {
	s.cancel()
	err := s.PipeReader.Close()
	<-s.done
	return err
}
