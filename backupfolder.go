package graven

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"math"

	"graven/internal/fsx"
	"graven/proof"
	"graven/record"
)

// BackupIn reads a backup in a folder: the manifest, and of each file as much as
// it says. What else is there is passed over.
func BackupIn(disk fsx.Disk) BackupReader { return &backupFolder{dir: fsx.NewDir(disk, nil)} }

type backupFolder struct {
	dir  fsx.Dir
	m    *manifest
	next int // file
	f    fsx.File
}

// Next implements [BackupReader].
func (b *backupFolder) Next() (string, io.Reader, error) {
	if b.f != nil {
		if err := b.f.Close(); err != nil {
			return "", nil, err
		}
		b.f = nil
	}
	if b.m == nil {
		in, err := b.dir.Open(manifestFile)
		if errors.Is(err, fs.ErrNotExist) {
			return "", nil, errNoBackup
		}
		if err != nil {
			return "", nil, err
		}
		b.f = in // a backup under way may replace the file, but not this one
		b.m, err = readSavedManifest(in)
		return manifestFile, io.NewSectionReader(in, 0, math.MaxInt64), err
	}
	for b.next < len(b.m.files) {
		f := b.m.files[b.next]
		b.next++
		name := f.path()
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
		if f.grows {
			size = min(size, f.size)
		}
		return name, io.NewSectionReader(in, 0, size), err
	}
	return "", nil, io.EOF
}

// former is a file of keys or authority as it is listed, if another one stands in its place: a
// backup that was interrupted may have brought newer ones. What they were before follows from
// how the log came to them.
func (b *backupFolder) former(f backedUp) []byte {
	switch f.name {
	case authorityFile, successionFile, logPub, cosignerPub:
	default:
		return nil
	}
	if got, err := b.dir.ReadFile(f.name, maxSetAside); err != nil || record.IDOf(got) == f.hash {
		return nil
	}
	text, err := b.dir.ReadFile(successionFile, maxSetAside)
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
			if record.IDOf(text) == f.hash {
				return text
			}
		}
	}
	return nil
}
