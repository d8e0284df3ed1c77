package vault

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"sync"

	"graven/internal/engine/base"
	"graven/internal/format/record/encryption"
	"graven/internal/storage/fsx"
)

// draftFolder has a folder for each [Draft] (docs/format.md §53). It is the only part of tmp that a startup keeps.
const draftFolder = "tmp/drafts"

// The first byte of a draft's file.
const clearFile, encryptedFile = 'c', 'e'

// Draft is a folder of durable files for a value that arrives in pieces. It is safe for concurrent use.
//
// If the value is to be encrypted, the files are encrypted under the data key that the value will get. So a shred of the
// value also covers what they leave on the disk.
type Draft struct {
	vault *Vault
	name  string

	mu  sync.Mutex
	key *encryption.DataKey // nil until a file needs one
}

var draftName = regexp.MustCompile(`^[0-9A-Za-z_][0-9A-Za-z_-]{0,127}$`)

func checkDraftName(name string) error {
	if !draftName.MatchString(name) {
		return fmt.Errorf("%w: the name %.40q must have 1 to 128 letters, digits, '_' and '-'", base.ErrInvalid, name)
	}
	return nil
}

// Draft returns the draft with a name. It has no folder until a file is written.
func (v *Vault) Draft(name string) (*Draft, error) {
	return &Draft{vault: v, name: name}, checkDraftName(name)
}

// Drafts returns the names of the drafts that have a folder.
func (v *Vault) Drafts() ([]string, error) { return namesIn(v.ledger.Dir, draftFolder) }

func namesIn(dir fsx.Dir, folder string) (names []string, err error) {
	entries, err := dir.ReadDir(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if checkDraftName(e.Name) == nil {
			names = append(names, e.Name)
		}
	}
	return names, err
}

// discardTemporary empties the folder tmp, except for the files that drafts have published.
func discardTemporary(dir fsx.Dir) error {
	entries, err := dir.ReadDir("tmp")
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for i := 0; err == nil && i < len(entries); i++ {
		if name := "tmp/" + entries[i].Name; name != draftFolder || !entries[i].Dir {
			err = discardTree(dir, name, entries[i].Dir)
		}
	}
	drafts, _ := namesIn(dir, draftFolder) // a draft that cannot be read is its owner's concern
	for _, name := range drafts {
		_ = dir.Sweep(draftFolder + "/" + name)
	}
	return err
}

func discardTree(dir fsx.Dir, name string, folder bool) error {
	if folder {
		if err := dir.DiscardAll(name); err != nil {
			return err
		}
	}
	return dir.Discard(name)
}

func (d *Draft) folder() string { return draftFolder + "/" + d.name }

// Files returns the names of the draft's files.
func (d *Draft) Files() ([]string, error) { return namesIn(d.vault.ledger.Dir, d.folder()) }

// dataKey returns the draft's key. Unless it has one, it takes a new one if needed is set, and otherwise returns nil.
func (d *Draft) dataKey(ctx context.Context, needed bool) (_ *encryption.DataKey, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.key == nil && needed {
		d.key, err = d.vault.ledger.DataKeys.Fresh(ctx)
	}
	return d.key, err
}

// Write makes a new file durable. It is encrypted if a value of key, or its reason, would be.
func (d *Draft) Write(ctx context.Context, name string, key []byte, r io.Reader) error {
	v := d.vault
	if err := errors.Join(checkDraftName(name), v.Writable()); err != nil {
		return err
	}
	facts, err := v.View().Retention()
	if err != nil {
		return err
	}
	encrypts := func(key []byte) bool { return facts.Encrypts(v.filingOfKey(facts.Classes, key, "").class) }
	data, err := d.dataKey(ctx, encrypts(key) || encrypts(nil) || facts.Encrypts(v.ledger.Genesis.Class))
	if err != nil {
		return err
	}
	first := byte(clearFile)
	if data != nil {
		valueKey, err := data.NewValueKey(v.ledger.Host.Rand)
		if err != nil {
			return err
		}
		first, r = encryptedFile, valueKey.Encrypter(r)
	}
	return base.MarkFull(v.ledger.Dir.Publish(d.folder()+"/"+name, func(w io.Writer) error {
		_, err := io.CopyBuffer(struct{ io.Writer }{w}, struct{ io.Reader }{io.MultiReader(bytes.NewReader([]byte{first}), r)}, make([]byte, 256<<10))
		return err
	}))
}

// DraftFile is an open file of a draft. Its bytes are not verified.
type DraftFile struct {
	file        fsx.File
	start, size int64
	key         *encryption.ValueKey // nil if it is in clear text
}

// Open opens a file. If there is none, the error matches [fs.ErrNotExist].
func (d *Draft) Open(name string) (*DraftFile, error) {
	if err := checkDraftName(name); err != nil {
		return nil, err
	}
	file, err := d.vault.ledger.Dir.Open(d.folder() + "/" + name)
	if err != nil {
		return nil, err
	}
	f := &DraftFile{file: file, start: 1}
	if err := d.readHeader(f); err != nil {
		return nil, errors.Join(fmt.Errorf("%s/%s: %w", d.folder(), name, err), file.Close())
	}
	return f, nil
}

func (d *Draft) readHeader(f *DraftFile) (err error) {
	if f.size, err = f.file.Size(); err != nil {
		return err
	}
	head := make([]byte, 1+encryption.Overhead)
	n, err := f.file.ReadAt(head, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	id, has := encryption.KeyIDOf(head[1:max(1, n)])
	if n > 0 && head[0] == clearFile {
		f.size--
		return nil
	}
	if head[0] != encryptedFile || !has {
		return fmt.Errorf("%w: it does not begin as the file of a draft does", base.ErrDamaged)
	}
	data, err := d.vault.ledger.DataKeys.Key(id)
	if err != nil {
		return err
	}
	key, err := data.ValueKey(head[1:])
	if err != nil {
		return fmt.Errorf("%w: %w", base.ErrDamaged, err)
	}
	f.key, f.start, f.size = &key, int64(len(head)), f.size-int64(len(head))
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.key == nil {
		d.key = data
	}
	return nil
}

// Size returns the number of bytes that were written.
func (f *DraftFile) Size() int64 { return f.size }

// ReadAt implements [io.ReaderAt].
func (f *DraftFile) ReadAt(p []byte, off int64) (int, error) {
	if off < 0 {
		return 0, fmt.Errorf("%w: the offset %d is negative", base.ErrInvalid, off)
	}
	n, err := f.file.ReadAt(p, f.start+off)
	if f.key != nil {
		f.key.Stream(uint64(off)).XORKeyStream(p[:n], p[:n])
	}
	return n, err
}

// Close closes the file.
func (f *DraftFile) Close() error { return f.file.Close() }

// Remove removes a file. One that stays goes with the draft.
func (d *Draft) Remove(name string) {
	if checkDraftName(name) == nil {
		_ = d.vault.ledger.Dir.Discard(d.folder() + "/" + name)
	}
}

// Discard removes the draft's files and its folder.
func (d *Draft) Discard() error { return discardTree(d.vault.ledger.Dir, d.folder(), true) }

// Stage is [Vault.StageKey] for the default class. An encrypted value gets the draft's data key.
func (d *Draft) Stage(ctx context.Context, r io.Reader, key []byte) (Content, error) {
	data, err := d.dataKey(ctx, false)
	if err != nil {
		return Content{}, err
	}
	return d.vault.stageWith(ctx, r, d.vault.ledger.Genesis.Class, key, true, data)
}
