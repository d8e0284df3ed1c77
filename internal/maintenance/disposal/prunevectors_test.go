package disposal_test

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
)

func TestPruneVectors(t *testing.T) {
	month := retention.Period{Seconds: 30 * 86400}
	for name, note := range map[string]retain.Note{
		"class.json":     {Class: &retention.Class{Name: "main", Mode: retention.Governance, PruneAfter: month}},
		"lifecycle.json": {Prune: []retention.PruneRule{{Prefix: "logs/", After: month, Newer: 2}, {Markers: true}}},
	} {
		if text, err := note.Encode(); err != nil || !bytes.Equal(text, vector(t, "prune/"+name)) {
			t.Errorf("%s: %s, %v", name, text, err)
		}
	}

	s, err := block.Open(fsx.NewDir(fsx.NewMem(), fsx.VaultRules()).Sub("blocks"), record.VaultID{1})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	value := []byte("hello world")
	chunked := func() (block.Uploaded, error) {
		u, err := s.NewUpload("main", 8)
		if err != nil {
			return block.Uploaded{}, err
		}
		u.Replaces = func(first block.Uploaded) (record.ID, error) { return first.Block.ID, nil }
		_, _ = u.Write(value) // Finish has its error
		up, err := u.Finish()
		return up, errors.Join(err, s.Admit(up.Block))
	}
	_, err1 := chunked()
	large, err2 := chunked()
	small, err3 := s.UploadSmallCopy("main", block.Artifact{ID: record.IDOf(value), Bytes: value}, record.ID{})
	again, err4 := s.UploadSmallCopy("main", block.Artifact{ID: record.IDOf(value), Bytes: value}, small.Block.ID)
	if err := errors.Join(err1, err2, err3, err4); err != nil {
		t.Fatal(err)
	}
	for name, up := range map[string]block.Uploaded{"large.blk": large, "small.blk": small, "small-again.blk": again} {
		f, err := s.OpenFile(up.Block)
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(io.NewSectionReader(f, 0, int64(up.Block.Size)))
		if err = errors.Join(err, f.Close()); err != nil || !bytes.Equal(text, vector(t, "prune/"+name)) {
			t.Errorf("%s: %v\n%s", name, err, text)
		}
	}
}
