package filetree

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"syscall"

	"graven/cmd/graven/internal/files/treemeta"
	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/util/filename"
	"graven/internal/util/iox"
	"graven/internal/util/oserr"
	"graven/internal/util/replace"
)

// ExportOptions say what an export does. The functions may be nil.
type ExportOptions struct {
	Prefix string // selects the keys, and is removed from their names
	// NoMetadata treats the keys that hold metadata as ordinary files, and restores nothing.
	NoMetadata bool
	Earlier    ExportResult // of other prefixes that went into the same folder; the result includes it

	// Protected names what a folder is if nothing in it may be changed, such as "store"; otherwise "".
	Protected func(dir string) string
	// Report receives what happened to a key that was not simply written.
	Report   func(outcome Outcome, key, why string)
	Progress func(files int, done, total int64)
}

// Outcome classifies a report of an export.
type Outcome string

// The outcomes. Only a note leaves the export successful.
const (
	Skipped Outcome = "skipped"
	Damaged Outcome = "damaged"
	Note    Outcome = "note"
)

// ExportResult counts what an export did.
type ExportResult struct {
	Files, Links     int
	Bytes            int64
	Skipped, Damaged int
	Denied           int // those of Skipped that could not be written for lack of permission
	Erased, Keyless  int // those of Skipped that were erased, or whose data key is missing
	Lost             int // those of Skipped whose data key is written off
	Unproven         int // those of Skipped that a server calls erased, without a proof
	ErasedEvents     int // the empty lines in the files of shared batches
}

// exporter is one export in progress.
type exporter struct {
	ctx    context.Context
	source Source
	o      ExportOptions
	parts  map[string][]ledger.Entry // by the key prefix of their folder, up to its last slash
	// open holds the folders from the top down to the current key. The keys of a folder are adjacent
	// in key order, so each folder is entered once and is complete when it is left.
	open   []*folder
	meter  meter
	result ExportResult
	warned bool // that the disk does not keep modes or times
}

// Export writes the keys that begin with the prefix as files in dir, which is created if necessary.
func Export(ctx context.Context, source Source, dir string, o ExportOptions) (ExportResult, error) {
	ex := &exporter{ctx: ctx, source: source, o: o, parts: map[string][]ledger.Entry{}, meter: meter{show: o.Progress}, result: o.Earlier}
	err := ex.survey()
	if err == nil {
		err = ex.enterTop(dir)
	}
	if err == nil {
		err = ex.keys()
	}
	for len(ex.open) > 0 {
		err = errors.Join(err, ex.leave(err == nil))
	}
	return ex.result, err
}

func (ex *exporter) isPart(e ledger.Entry) bool {
	return !ex.o.NoMetadata && e.Type == treemeta.MediaType && treemeta.IsPart(string(e.Key), e.Type)
}

// folderOf returns a key up to and including its last slash.
func folderOf(key string) string { return key[:strings.LastIndexByte(key, '/')+1] }

// survey finds the total size and the parts.
func (ex *exporter) survey() error {
	keep := func(e ledger.Entry) {
		e.Key = bytes.Clone(e.Key)
		folder := folderOf(string(e.Key))
		ex.parts[folder] = append(ex.parts[folder], e)
	}
	// A prefix that ends within a name, such as "t/rep", does not cover the parts of its folder.
	if outer := folderOf(ex.o.Prefix) + treemeta.Marker; !ex.o.NoMetadata && !strings.HasPrefix(outer, ex.o.Prefix) {
		for e, err := range ex.source.List(ledger.Query{Prefix: []byte(outer)}) {
			if errors.Is(err, base.ErrDenied) {
				break // the grant covers the prefix only
			}
			if err != nil {
				return err
			}
			if ex.isPart(e) {
				keep(e)
			}
		}
	}
	for e, err := range ex.source.List(ledger.Query{Prefix: []byte(ex.o.Prefix)}) {
		if err = cmp.Or(err, ex.ctx.Err()); err != nil {
			return err
		}
		if ex.isPart(e) {
			keep(e)
		} else {
			ex.meter.total += int64(e.Size)
		}
	}
	return nil
}

func (ex *exporter) keys() error {
	for e, err := range ex.source.ListToRead(ledger.Query{Prefix: []byte(ex.o.Prefix)}) {
		if err = cmp.Or(err, ex.ctx.Err()); err == nil {
			err = ex.key(e)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// key exports one key. A part only causes its folder to be created.
func (ex *exporter) key(e ledger.Entry) error {
	key, isPart := string(e.Key), ex.isPart(e)
	if !isPart {
		ex.meter.begin(int64(e.Size))
		defer ex.meter.end()
	}
	path := strings.TrimPrefix(key, ex.o.Prefix)
	if why := BadName(path); why != "" {
		ex.skip(key, errors.New(why))
		return nil
	}
	if err := filename.Check(path); err != nil {
		ex.skip(key, err)
		return nil
	}
	names := strings.Split(path, "/")
	f, err := ex.descend(names[:len(names)-1], e.Seq)
	switch {
	case err != nil || f == nil:
		return err
	case f.refused != nil:
		ex.skip(key, f.refused)
		return nil
	case isPart:
		return nil
	}
	if err := ex.file(f, names[len(names)-1], e); err != nil {
		return fmt.Errorf("key %q: %w", key, err)
	}
	return nil
}

// file writes one value.
func (ex *exporter) file(f *folder, name string, e ledger.Entry) error {
	key := f.stem + name
	r, described := f.entries[name]
	if r.seq > e.Seq && (r.Kind == treemeta.Link || r.Kind == treemeta.Dir && len(ex.parts[key+"/"]) > 0) {
		ex.noteReplaced(key, r)
		return nil
	}
	f.taken[name] = treemeta.File
	if err := ex.makeRoom(f, name, treemeta.File, described); err != nil {
		return ex.skipOrStop(key, err)
	}
	o := replace.Options{Private: true}
	if r.Kind == treemeta.File {
		o.Mode = &r.Mode
	}
	var readErr error
	var size int64 // of the plaintext
	var erased emptyLines
	mode, err := replace.File(f.root, name, o, func(w io.Writer) error {
		if events.IsShared(e.Type) {
			w = io.MultiWriter(w, &erased)
		}
		to := &iox.ErrWriter{W: w}
		count := iox.Count(func(n int) {
			size += int64(n)
			ex.meter.add(n)
		})
		err := ex.source.WriteValue(iox.ContextWriter(ex.ctx, io.MultiWriter(to, count)), e)
		if to.Err == nil {
			readErr = err
		}
		return err
	})
	switch {
	case errors.Is(readErr, base.ErrDamaged):
		ex.damaged(key, readErr)
		return nil
	case errors.Is(readErr, retention.ErrErased), errors.Is(readErr, retention.ErrNoKey), errors.Is(readErr, client.ErrUnproven):
		ex.skip(key, readErr)
		return nil
	case readErr != nil:
		return err
	case err != nil:
		if oserr.Is(err, syscall.EACCES) {
			ex.result.Denied++
		}
		return ex.skipOrStop(key, err)
	}
	f.names.Add(name)
	ex.result.Files++
	ex.result.Bytes += size
	ex.result.ErasedEvents += erased.count
	if r.Kind == treemeta.File {
		ex.noteMode(key, r.Mode, mode)
		if r.seq >= e.Seq { // otherwise the time is that of an earlier value
			ex.setTime(f, name, r.Time)
		}
	}
	return nil
}

// link creates a symbolic link. The target is not examined, because the export never follows it.
func (ex *exporter) link(f *folder, r recorded) error {
	key := f.stem + r.Name
	if _, taken := f.taken[r.Name]; taken {
		ex.report(Note, key, "the recorded symbolic link is left out, because a newer key has its name")
		return nil
	}
	err := filename.Check(r.Name)
	if err == nil {
		err = ex.makeRoom(f, r.Name, treemeta.Link, true)
	}
	if err == nil {
		err = replace.Symlink(f.root, r.Target, r.Name)
	}
	if err != nil {
		return ex.skipOrStop(key, fmt.Errorf("the symbolic link cannot be created: %w", err))
	}
	f.names.Add(r.Name)
	ex.result.Links++
	ex.setTime(f, r.Name, r.Time)
	return nil
}

// stops reports whether an error of the disk would also meet all other files.
func stops(err error) bool {
	return oserr.Is(err, syscall.ENOSPC) || oserr.Is(err, syscall.EDQUOT) || oserr.Is(err, syscall.EROFS) ||
		errors.Is(err, context.Canceled)
}

func (ex *exporter) skipOrStop(key string, err error) error {
	if stops(err) {
		return err
	}
	ex.skip(key, err)
	return nil
}

func (ex *exporter) skip(key string, why error) {
	ex.result.Skipped++
	if errors.Is(why, retention.ErrWrittenOff) {
		ex.result.Lost++
	} else if errors.Is(why, retention.ErrErased) {
		ex.result.Erased++
	} else if errors.Is(why, retention.ErrNoKey) {
		ex.result.Keyless++
	} else if errors.Is(why, client.ErrUnproven) {
		ex.result.Unproven++
	}
	ex.report(Skipped, key, why.Error())
}

func (ex *exporter) damaged(key string, why error) {
	ex.result.Damaged++
	ex.report(Damaged, key, why.Error())
}

func (ex *exporter) noteReplaced(key string, by recorded) {
	kind := map[treemeta.Kind]string{treemeta.File: "file", treemeta.Dir: "folder", treemeta.Link: "symbolic link"}[by.Kind]
	ex.report(Note, key, fmt.Sprintf("left out, because record %d says that it has become a %s", by.seq, kind))
}

// noteMode reports a mode that differs from the recorded one.
func (ex *exporter) noteMode(key string, want, got fs.FileMode) {
	modes := fmt.Sprintf("its mode is %s, not the recorded %s", treemeta.FormatMode(got), treemeta.FormatMode(want))
	switch {
	case want == got:
	case got.Perm()&^want != 0:
		ex.warnOnce(key, modes+": this disk does not keep modes")
	case want.Perm() != got.Perm():
		ex.report(Note, key, modes+": export does not widen existing permissions; use chmod, or export to a new folder")
	default:
		ex.report(Note, key, modes+": export does not set this setuid, setgid or sticky bit")
	}
}

func (ex *exporter) warnOnce(key, why string) {
	if !ex.warned {
		ex.warned = true
		ex.report(Note, key, why+"; further such cases are not listed")
	}
}

func (ex *exporter) report(outcome Outcome, key, why string) {
	if ex.o.Report != nil {
		ex.o.Report(outcome, key, why)
	}
}
