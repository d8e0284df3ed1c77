package backup

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"math"

	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/backupwire"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// In reads a backup in a folder: the manifest, and of each file as much as
// it says. What else is there is passed over.
func In(disk fsx.Disk) Reader { return &backupFolder{dir: fsx.NewDir(disk, nil)} }

type backupFolder struct {
	dir  fsx.Dir
	m    *Manifest
	next int // file
	f    fsx.File
}

// release closes the file that [backupFolder.Next] returned last, for a reader that stops before the end.
func (b *backupFolder) release() {
	if b.f != nil {
		_ = b.f.Close() // it was only read
		b.f = nil
	}
}

// Next implements [Reader].
func (b *backupFolder) Next() (string, io.Reader, error) {
	if b.f != nil {
		if err := b.f.Close(); err != nil {
			return "", nil, err
		}
		b.f = nil
	}
	if b.m == nil {
		in, err := b.dir.Open(ManifestFile)
		if errors.Is(err, fs.ErrNotExist) {
			return "", nil, ErrNoBackup
		}
		if err != nil {
			return "", nil, err
		}
		b.f = in // a backup under way may replace the file, but not this one
		b.m, err = ReadSavedManifest(in)
		return ManifestFile, io.NewSectionReader(in, 0, math.MaxInt64), err
	}
	for b.next < len(b.m.Files) {
		f := b.m.Files[b.next]
		b.next++
		name := f.Path()
		in, err := b.dir.Open(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue // the restore names it
		}
		if err != nil {
			return "", nil, err
		}
		b.f = in
		if former := b.former(f); former != nil {
			return name, bytes.NewReader(former), nil
		}
		size, err := in.Size()
		if f.Grows {
			size = min(size, f.Size)
		}
		return name, io.NewSectionReader(in, 0, size), err
	}
	return "", nil, io.EOF
}

// former is a file of keys or authority as it is listed, if another one stands in its place: a
// backup that was interrupted may have brought newer ones. What they were before follows from
// how the log came to them.
func (b *backupFolder) former(f backedUp) []byte {
	switch f.Name {
	case vaultdir.AuthorityFile, vaultdir.SuccessionFile, vaultdir.LogPub, vaultdir.CosignerPub:
	default:
		return nil
	}
	if got, err := b.dir.ReadFile(f.Name, vaultdir.MaxSetAside); err != nil || record.IDOf(got) == f.Hash {
		return nil
	}
	text, err := b.dir.ReadFile(vaultdir.SuccessionFile, vaultdir.MaxSetAside)
	if err != nil {
		return nil
	}
	s, err := proof.ParseSuccession(text)
	if err != nil {
		return nil
	}
	for i, doc := range s.Documents {
		was := [][]byte{append(bytes.Clone(doc), '\n'), proof.Succession{Records: s.Records[:i+1], Documents: s.Documents[:i+1]}.Append(nil)}
		if a, err := record.ParseAuthority(doc); err == nil {
			for _, k := range a.Keys {
				was = append(was, []byte(k.VKey+"\n"))
			}
		}
		for _, text := range was {
			if record.IDOf(text) == f.Hash {
				return text
			}
		}
	}
	return nil
}

// OpenRange implements [Ranges].
func (b *backupFolder) OpenRange(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	in, err := fileFragment(b.dir, name, 0).Open(ctx, offset, length)
	return in, base.WrapDamage(err)
}

// Fragments implements [Ranges]. The folder may be a download of an archive that has lost its indexes.
func (b *backupFolder) Fragments() ([]fragment, error) {
	return fragmentsBelow(b.dir, "checkpoint", "log", "blocks", "meta", "pieces")
}

func fragmentsBelow(dir fsx.Dir, names ...string) (list []fragment, err error) {
	for ; len(names) > 0; names = names[1:] {
		info, err := dir.Stat(names[0])
		var entries []fsx.Entry
		if info.Dir {
			entries, err = dir.ReadDir(names[0])
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		for _, e := range entries {
			names = append(names, names[0]+"/"+e.Name)
		}
		if info.Regular {
			f := fileFragment(dir, names[0], info.Size)
			f.Name, f.Offset = backupwire.FragmentOf(names[0])
			list = append(list, f)
		}
	}
	return list, nil
}
