package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/logscan"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/backupwire"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/util/syncx"
)

// A salvage takes the files that match the manifest, and builds the others from fragments. The log is joined group by
// group. It then says which artifact belongs at which offset of which block, so each artifact is looked for by itself,
// and counts if it has its hash. The result is verified as any restore is.

type fragment = backupwire.Fragment

// scratchFolder holds the files that a salvage is building.
const scratchFolder = "salvage/"

type salvager struct {
	*stage
	listed    *Manifest             // the backup's; it has only the vault's name and id if that is lost
	fragments map[string][]fragment // by file; an open block's name has those of its sealed form too
	genesis   *record.Genesis

	ends      []groupEnd           // of the intact log
	documents map[record.ID][]byte // that were found
	copies    bool                 // documents has those in meta/
	inLog     map[record.ID]placed // the intact artifacts of the class log
}

// placed is an artifact in a file of the stage.
type placed struct {
	file string
	block.Entry
}

// readFragment returns what a fragment has of a range of its file. Bytes that are lost are no error.
func readFragment(ctx context.Context, f fragment, offset, length int64) (b []byte, err error) {
	if length = min(length, f.Offset+f.Size-offset); offset < f.Offset || length <= 0 {
		return nil, nil
	}
	in, err := f.Open(ctx, offset-f.Offset, length)
	if err == nil {
		defer in.Close()
		b, err = io.ReadAll(io.LimitReader(in, length))
	}
	if isGone(err) {
		return b, nil
	}
	return b, err
}

// fileFragment returns a file of a folder.
func fileFragment(dir fsx.Dir, name string, size int64) fragment {
	return fragment{Name: name, Size: size, Open: func(_ context.Context, offset, length int64) (io.ReadCloser, error) {
		f, err := dir.Open(name)
		return logscan.WholeFile{Reader: io.NewSectionReader(badSectors{f}, offset, length), Closer: f}, err
	}}
}

// badSectors reads a file with zeros in place of the sectors that the disk cannot read.
type badSectors struct{ io.ReaderAt }

func (f badSectors) ReadAt(p []byte, off int64) (int, error) {
	const sector = 4 << 10
	if n, err := f.ReaderAt.ReadAt(p, off); err == nil || errors.Is(err, io.EOF) {
		return n, err
	}
	for n := 0; n < len(p); {
		at := off + int64(n)
		part := p[n:min(len(p), n+int(sector-at%sector))]
		if got, err := f.ReaderAt.ReadAt(part, at); errors.Is(err, io.EOF) {
			return n + got, err
		} else if err != nil {
			clear(part)
		}
		n += len(part)
	}
	return len(p), nil
}

// planSalvage finds the newest checkpoint that can be restored, and makes it that of the restorer's manifest.
func (r *restorer) planSalvage() error {
	if err := r.openStage(); err != nil {
		return err
	}
	s := &salvager{stage: r.stage, listed: r.m, fragments: map[string][]fragment{}, documents: map[record.ID][]byte{}, inLog: map[record.ID]placed{}}
	r.salvager, r.claimed = s, r.m.Note
	err := s.fetchUnsealed(func(_ backedUp, err error) error { s.note("%v", err); return nil })
	for _, step := range []func() error{s.collect, s.joinLog, s.nameBlocks} {
		if err == nil {
			err = step()
		}
	}
	if err != nil {
		return err
	}
	limit, err := s.readLogClass()
	if err != nil {
		return err
	}
	m := &Manifest{vault: r.m.vault, name: r.m.name}
	history, err := s.authorities(limit)
	if err != nil {
		return err
	}
	if m.Note, m.head, err = s.chooseCheckpoint(limit, history); err != nil {
		return err
	}
	r.m, r.report.Origin, r.report.Size, r.report.Root = m, m.head.Origin, m.head.Size, m.head.Root
	if err := s.cutLog(m.head.Size); err != nil {
		return err
	}
	return s.writeMeta(history.upTo(m.head.Size))
}

// collect lists the fragments. What the stage has comes first.
func (s *salvager) collect() error {
	var all []fragment
	for _, f := range s.listed.Files {
		if s.ready[f.Name] {
			all = append(all, fileFragment(s.dir, f.Name, f.Size))
		}
	}
	stored, err := s.from.Fragments()
	if err == nil && s.earlier != nil { // so that replacing it loses no value
		var own []fragment
		own, err = fragmentsBelow(*s.earlier, "blocks")
		all = append(all, own...)
	}
	if err != nil {
		return err
	}
	for i, f := range append(all, stored...) {
		if id, is := block.ParseEvictedFile(f.Name); is {
			if f, err = s.unpackStub(f, id, fmt.Sprint(scratchFolder, i, ".stub")); isGone(err) {
				continue
			} else if err != nil {
				return err
			}
		}
		s.fragments[f.Name] = append(s.fragments[f.Name], f)
	}
	return nil
}

// unpackStub copies the stub of a lost block to a file, and returns it as a fragment of the block.
func (s *salvager) unpackStub(stub fragment, id record.ID, file string) (fragment, error) {
	open := func(_ context.Context, offset, length int64) (io.ReadCloser, error) {
		f, err := s.dir.Open(file)
		if err != nil {
			return nil, err
		}
		kept, err := block.OpenEvicted(f, id)
		if err != nil {
			return nil, errors.Join(base.ErrDamaged, err, f.Close())
		}
		return logscan.WholeFile{Reader: io.NewSectionReader(kept, offset, length), Closer: f}, nil
	}
	return fragment{Name: SealedBlock(id), Size: record.MaxInt, Open: open}, s.dir.Publish(file, func(w io.Writer) error {
		in, err := stub.Open(s.r.ctx, 0, stub.Size)
		if err != nil {
			return err
		}
		defer in.Close()
		_, err = io.Copy(w, io.LimitReader(in, stub.Size))
		return err
	})
}

// nameBlocks lets the name of an open block lead to its sealed form too, which has the same bytes at the same offsets.
// If the record of a sealed block is lost, its header says which block it is.
func (s *salvager) nameBlocks() error {
	records, err := s.blockRecords(s.intactSize())
	if err != nil {
		return err
	}
	named := map[string]bool{}
	for _, rec := range records {
		if named[SealedBlock(rec.ID)] = true; rec.Number != nil {
			open := OpenBlockName(rec.Class, *rec.Number)
			s.fragments[open] = slices.Concat(s.fragments[SealedBlock(rec.ID)], s.fragments[open])
		}
	}
	var others []fragment
	for name, list := range s.fragments {
		if strings.HasPrefix(name, "blocks/sealed/") && !named[name] {
			others = append(others, list...)
		}
	}
	return syncx.Each(s.r.ctx, downloads, others, func(ctx context.Context, f fragment) error {
		text, err := readFragment(ctx, f, 0, 256)
		if h, _, invalid := block.ParseHeader(text); invalid == nil && !h.Chunks {
			open := OpenBlockName(h.Class, h.Number)
			s.locked(func() { s.fragments[open] = append(s.fragments[open], f) })
		}
		return err
	})
}

// reign is an authority with the record that put it into force.
type reign struct {
	seq        uint64
	line, text []byte
	keys       [2][]string // the log's and the cosigner's
}

type reigns []reign

func (list reigns) upTo(size uint64) reigns {
	return slices.DeleteFunc(slices.Clone(list), func(r reign) bool { return r.seq >= size })
}

// authorities returns those of the first records. The check of the restore verifies that each follows from the last.
func (s *salvager) authorities(size uint64) (list reigns, err error) {
	err = s.walk(size, func(line []byte, rec *record.Record) error {
		id := s.genesis.Authority
		if d, is := rec.Body.(*record.Document); is && d.Kind == record.KindAuthority {
			id = d.Doc
		} else if rec.Seq > 0 {
			return nil
		}
		a, err := record.ParseAuthority(s.documents[id])
		if err != nil {
			return fmt.Errorf("%w: the authority of record %d: %w", base.ErrUnsupported, rec.Seq, err)
		}
		list = append(list, reign{rec.Seq, bytes.Clone(line), s.documents[id], [2][]string{proof.KeysOf(a, record.RoleLog), proof.KeysOf(a, record.RoleCosigner)}})
		return nil
	})
	return list, err
}

// chooseCheckpoint returns the newest signed checkpoint of the intact log, up to a size.
func (s *salvager) chooseCheckpoint(limit uint64, history reigns) (best []byte, head proof.Checkpoint, err error) {
	fits := func(note []byte) bool {
		claimed, _ := vaultdir.ClaimedHead(note) // size 0 ends no group
		if end, found := s.endAt(claimed.Size); !found || end.root != claimed.Root || claimed.Size > limit {
			return false
		}
		var vkeys []string
		for _, r := range slices.Backward(history.upTo(claimed.Size)) {
			vkeys = slices.Concat(vkeys, r.keys[0], r.keys[1])
		}
		signed, err := vaultdir.OpenNote(note, vkeys...)
		if err == nil && signed.Size > head.Size {
			best, head = note, signed
		}
		return err == nil
	}
	fits(s.listed.Note)
	for i, note := range s.r.o.Checkpoints {
		if !fits(note) && head.Size < limit {
			s.note("checkpoint %d of those that were given is not a signed checkpoint of the first %d records, so it was not used", i+1, limit)
		}
	}
	if archive, is := s.from.(Archive); is {
		for text, err := range archive.Manifests(s.r.ctx, head.Size, limit) {
			if err != nil {
				return nil, head, err
			}
			if m, err := ParseManifest([]byte(text)); err == nil && fits(m.Note) {
				break
			}
		}
	}
	stored := s.fragments["checkpoint"]
	if s.ready["checkpoint"] {
		stored = stored[1:] // that is the manifest's
	}
	for i := 0; i < len(stored) && head.Size < limit; i++ {
		note, err := readFragment(s.r.ctx, stored[i], 0, vaultdir.MaxCheckpoint)
		if err != nil {
			return nil, head, err
		}
		if fits(note) {
			break
		}
	}
	if best == nil {
		return nil, head, fmt.Errorf("%w: only the first %d records of the log are intact, and the backup has no signed checkpoint of that size or less", base.ErrDamaged, limit)
	}
	return best, head, nil
}

// writeMeta writes the copies of the authority and its keys as they were at the checkpoint.
func (s *salvager) writeMeta(history reigns) error {
	last := history[len(history)-1]
	files := map[string][]byte{vaultdir.AuthorityFile: append(bytes.Clone(last.text), '\n')}
	if len(history) > 1 {
		var succession proof.Succession
		for _, r := range history {
			succession.Records, succession.Documents = append(succession.Records, r.line), append(succession.Documents, r.text)
		}
		files[vaultdir.SuccessionFile] = succession.Append(nil)
	}
	var list []backedUp
	for i, names := range [][2]string{{vaultdir.LogPub, vaultdir.LogKey}, {vaultdir.CosignerPub, vaultdir.CosignerKey}} {
		if len(last.keys[i]) > 0 {
			files[names[0]] = []byte(last.keys[i][0] + "\n")
		}
		public, _ := s.listed.File(names[0])
		if private, _ := s.listed.File(names[1]); s.ready[names[1]] && public.Hash == record.IDOf(files[names[0]]) {
			list = append(list, private)
		} else if len(s.fragments[names[1]]) > 0 {
			s.note("%s was not restored, because it is not known to be the key of the salvaged checkpoint", names[1])
		}
	}
	for name, text := range files {
		if err := s.dir.Replace(name, text); err != nil {
			return err
		}
		list = append(list, backedUp{Name: name, Hash: record.IDOf(text), Size: int64(len(text))})
	}
	s.r.m.list(list)
	return nil
}
