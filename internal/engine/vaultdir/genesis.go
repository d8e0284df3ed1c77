package vaultdir

import (
	"bytes"
	"errors"
	"io"
	"io/fs"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/format/rescue"
	"graven/internal/storage/block"
	"graven/internal/storage/flaw"
	"graven/internal/storage/fsx"
	"graven/internal/storage/journal"
)

// FillNew writes what the folders of a new vault and a new mirror both have: the rescue texts, the verifier keys of the
// log and its cosigner, the copies of the documents, and the first group.
func FillNew(dir fsx.Dir, g *record.Genesis, lines, authority, policy []byte, vkeys []string) error {
	readme, script := rescue.Files()
	err := dir.PublishBytes("README.txt", readme)
	if err == nil {
		err = dir.PublishBytes("rescue.sh", script)
	}
	for i, name := range []string{LogPub, CosignerPub} {
		if err == nil && i < len(vkeys) && vkeys[i] != "" {
			err = dir.PublishBytes(name, []byte(vkeys[i]+"\n"))
		}
	}
	for name, doc := range map[string][]byte{AuthorityFile: authority, PolicyFile: policy} {
		if err == nil {
			err = dir.Replace(name, append(bytes.Clone(doc), '\n'))
		}
	}
	if err != nil {
		return err
	}
	return fileFirstGroup(dir, g, lines, authority, policy)
}

// fileFirstGroup puts the first group where every later one goes, synced.
func fileFirstGroup(dir fsx.Dir, g *record.Genesis, lines, authority, policy []byte) error {
	log, err := journal.Open(dir.Sub("log"), journal.Options{FileRecords: g.FileRecords, FileBytes: g.FileBytes})
	if err != nil {
		return err
	}
	defer log.Close()
	if _, err := log.Scan(nil); err != nil { // of nothing: the log is ready to be written
		return err
	}
	blocks, err := block.Open(dir.Sub("blocks"), g.Vault)
	if err != nil {
		return err
	}
	defer blocks.Close()
	number, offset, _ := blocks.Tail(ClassLog)
	frames := blocks.Encode(ClassLog, []block.Artifact{{ID: g.Authority, Bytes: authority}, {ID: g.Policy, Bytes: policy}})
	if err := blocks.Append(ClassLog, number, offset, frames); err != nil {
		return err
	}
	if err := log.Append(lines, 2); err != nil {
		return err
	}
	log.EndGroup()
	if err := blocks.Sync(); err != nil {
		return err
	}
	return log.Sync()
}

// isCommitted reports whether the first line of a log is followed by a commit line that has its hash, or that has an
// unknown version too.
func isCommitted(log io.ReaderAt, first []byte) bool {
	rest := make([]byte, record.MaxLine+1)
	n, _ := log.ReadAt(rest, int64(len(first)))
	line, _, _ := bytes.Cut(rest[:n], []byte{'\n'})
	rec, err := record.Parse(line)
	if err != nil || rec.Kind != record.KindCommit {
		return false
	}
	commit, known := rec.Body.(*record.Commit)
	return !known || commit.Lines == record.IDOf(first)
}

// ReadGenesis reads the first line of the log.
func ReadGenesis(dir fsx.Dir) (*record.Genesis, error) {
	name := LogName(0)
	f, err := dir.Open(name)
	if errors.Is(err, fs.ErrPermission) {
		return nil, err
	}
	if err != nil {
		return nil, flaw.Errorf("%w: %s, the first log file: %w", base.ErrDamaged, flaw.File(name), err)
	}
	defer f.Close()
	head := make([]byte, 4<<10) // enough for an ordinary genesis record
	n, err := f.ReadAt(head, 0)
	if err == nil && bytes.IndexByte(head, '\n') < 0 {
		head = make([]byte, record.MaxLine+1)
		n, err = f.ReadAt(head, 0)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	line, _, ok := bytes.Cut(head[:n], []byte{'\n'})
	if !ok {
		return nil, flaw.Errorf("%w: %s: the first line is incomplete", base.ErrDamaged, flaw.File(name))
	}
	rec, err := record.Parse(line)
	if err == nil {
		err = record.Unsupported(rec)
	}
	unknown := errors.Is(err, record.ErrUnknownVersion) || errors.Is(err, record.ErrUnsupported)
	if unknown && isCommitted(f, head[:len(line)+1]) {
		return nil, base.Newer("%s, line 1 (%w)", name, err)
	}
	if err != nil {
		return nil, flaw.Errorf("%w: %s, line 1: %v", base.ErrDamaged, flaw.File(name), err)
	}
	g, ok := rec.Body.(*record.Genesis)
	if !ok {
		return nil, flaw.Errorf("%w: %s begins with a record of kind %s, expected genesis", base.ErrDamaged, flaw.File(name), rec.Kind)
	}
	return g, nil
}
