// Package damage remembers the damage that was found in a vault, until a repair or a clean check clears it.
//
// Each entry is one small file in meta/host, named by a hash of the damaged place and published atomically. So processes
// that only read the vault can record without a lock, and every process sees the entries of the others. Nothing is
// written unless there is damage, and no failure here stops the vault.
//
//	pass := register.Begin(damage.Source{By: "check"})
//	findings := verifyEverything()
//	if pass.Record(size, findings) {
//		pass.Clear(size)
//	}
package damage

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

const (
	// The entries have no folder of their own. If root created one, the store's owner could not write to it.
	folder = "meta/host"
	prefix = folder + "/damage-"

	// MaxEntries bounds a register. One more entry for each scope says that it has overflowed.
	MaxEntries = 100
	maxWhat    = 1000 // characters
	maxFile    = 32 << 10
)

// Register is the known damage of one vault. It is safe for concurrent use.
type Register struct {
	dir fsx.Dir
	now func() time.Time
	log *slog.Logger

	loading sync.Mutex       // guards seen; taken before mu
	seen    map[string]Entry // the last listing, all of which has been logged

	mu      sync.Mutex       // guards unsaved
	unsaved map[string]Entry // by file name: entries that could not be written
}

// New returns the register in a vault's folder. It does not access the disk.
func New(vault string, dir fsx.Dir, now func() time.Time, log *slog.Logger) *Register {
	return &Register{dir: dir, now: now, log: log.With("vault", vault), unsaved: map[string]Entry{}}
}

// Add records a finding in a log of the given size, and reports whether it counts as damage. A finding about a file
// that was rebuilt clears the entries of that file instead.
func (r *Register) Add(from Source, size uint64, f base.Finding) bool {
	if f.Mended {
		r.Clear(func(e Entry) bool { return f.File != "" && e.File == f.File })
	}
	if f.Mended || f.Benign || from.By == "" || f.Facts.Unreadable {
		return false
	}
	e := newEntry(f, from, r.now(), size)
	names, _ := r.names() // if the folder cannot be read, writing fails too
	if len(names) >= MaxEntries && !slices.Contains(names, e.name()) {
		e.Finding, e.Value = base.Finding{Offset: -1, What: "there is more damage than is listed here; run graven check"}, record.ID{}
	}
	err := r.save(e) // without the lock, so that a stalled disk does not block the status
	if errors.Is(err, fs.ErrExist) {
		return true
	}
	r.mu.Lock()
	if _, known := r.unsaved[e.name()]; err != nil && !known {
		r.unsaved[e.name()] = e
		r.log.Warn("damage could not be recorded on disk, and is remembered only until this process ends", "err", err)
	}
	r.mu.Unlock()
	r.load()
	return true
}

// save writes an entry, except into a backup, or into a plain copy, which has no meta/host.
func (r *Register) save(e Entry) error {
	if _, err := r.dir.Stat(folder); err != nil {
		return err
	}
	if backup, _ := r.dir.Exists("backup.txt"); backup {
		return errors.New("the folder is a backup")
	}
	return r.dir.PublishReadable(e.name(), e.text())
}

// names returns the file names of all entries, saved or not.
func (r *Register) names() ([]string, error) {
	files, err := r.dir.ReadDir(folder)
	r.mu.Lock()
	defer r.mu.Unlock()
	var names []string
	for _, f := range files {
		if name := folder + "/" + f.Name; strings.HasPrefix(name, prefix) && len(names) < 2*MaxEntries {
			names = append(names, name)
			delete(r.unsaved, name)
		}
	}
	return slices.AppendSeq(names, maps.Keys(r.unsaved)), err
}

// load reads all entries, and logs those that are new to this process. The caller must not change the result.
func (r *Register) load() map[string]Entry {
	r.loading.Lock()
	defer r.loading.Unlock()
	names, err := r.names()
	entries := map[string]Entry{}
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // a failure must not look like a repair
		maps.Copy(entries, r.seen)
	}
	for _, name := range names {
		e, err := r.read(name)
		if errors.Is(err, fs.ErrNotExist) { // it was cleared just now
			continue
		}
		if err != nil {
			e = Entry{Finding: base.Finding{File: name, Offset: -1, What: fmt.Sprintf("damage was recorded here, but cannot be read: %v; run graven check", err)}}
		}
		e.File, e.What = strings.ToValidUTF8(e.File, "?"), strings.ToValidUTF8(e.What, "?")
		if _, logged := r.seen[name]; !logged {
			r.log.Error("the vault is damaged; graven status --vault NAME lists the affected keys", "finding", e.String(), "found_by", e.By, "found_at", e.Time)
		}
		entries[name] = e
	}
	r.seen = entries
	return entries
}

func (r *Register) read(name string) (Entry, error) {
	r.mu.Lock()
	e, unsaved := r.unsaved[name]
	r.mu.Unlock()
	if unsaved {
		return e, nil
	}
	text, err := r.dir.ReadFile(name, maxFile)
	if err != nil {
		return e, err
	}
	return parse(text)
}

// List returns the entries in the order of their places, and logs those that are new to this process.
func (r *Register) List() []Entry {
	return slices.SortedFunc(maps.Values(r.load()), func(a, b Entry) int {
		return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Offset, b.Offset), cmp.Compare(a.What, b.What))
	})
}

// Clear removes the entries for which repaired is true. A power cut may bring them back.
func (r *Register) Clear(repaired func(Entry) bool) {
	for name, e := range r.load() {
		if !repaired(e) {
			continue
		}
		r.mu.Lock()
		delete(r.unsaved, name)
		r.mu.Unlock()
		if err := r.dir.Discard(name); err != nil {
			r.log.Warn("the entry for repaired damage could not be removed", "err", err)
		}
	}
	r.load() // so that the same damage is logged if it comes back
}

// Pass is a check in progress.
type Pass struct {
	register *Register
	from     Source
	before   []Entry
}

// Begin must be called before a check reads anything. The check can clear only the entries that exist now.
func (r *Register) Begin(from Source) Pass { return Pass{r, from, r.List()} }

// Known returns how many entries there were when the check began.
func (p Pass) Known() int { return len(p.before) }

// Record adds the findings of a check, and reports whether it was clean. If the check could not open a file, none are
// added, because the others may only follow from that.
func (p Pass) Record(size uint64, findings []base.Finding) (clean bool) {
	if slices.ContainsFunc(findings, func(f base.Finding) bool { return f.Facts.Unreadable }) {
		return false
	}
	damaged := 0
	for _, f := range findings {
		if damaged <= 10*MaxEntries && p.register.Add(p.from, size, f) { // many findings can share a place
			damaged++
		}
	}
	return damaged == 0
}

// Clear ends a clean check that has covered its whole scope in the first size records.
func (p Pass) Clear(size uint64) {
	p.register.Clear(func(e Entry) bool { return e.Scope == p.from.Scope && e.Size <= size && slices.Contains(p.before, e) })
}

// IsKnown reports whether the register of the vault in a folder lists anything, without opening the vault.
func IsKnown(folder fsx.Disk) bool {
	return len(New("", fsx.NewDir(folder, nil), nil, slog.New(slog.DiscardHandler)).List()) > 0
}
