package damage

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/flaw"
	"graven/internal/storage/journal"
)

const (
	logFile    = "log/log-0000000000000000.jsonl"
	sealedFile = "blocks/sealed/ab/ab.blk"
)

func TestNamesChangeNoEntry(t *testing.T) {
	t.Parallel()
	type place struct {
		file   string
		offset int64
		record uint64
		value  record.ID
	}
	id := record.IDOf([]byte("v"))
	names := []string{"plain", "permission denied", "too many open files", "record 99", "value " + record.IDOf(nil).String(), "blocks/open/a.blk at offset 9"}
	for want, cause := range map[place]error{
		{offset: -1}:                          block.ErrMismatch,
		{file: logFile, offset: 5}:            &journal.DamageError{File: logFile, Offset: 5},
		{file: logFile, offset: -1}:           &fs.PathError{Path: "blocks/open/vaults/main/" + logFile, Err: fs.ErrNotExist},
		{file: logFile, offset: 7, record: 3}: flaw.With(base.ErrDamaged, flaw.File(logFile), flaw.Offset(7), flaw.Record(3)),
		{sealedFile, 8, 0, id}:                &block.Damage{File: "s3://b/" + logFile + "/" + sealedFile, Offset: 8, What: "artifact", ID: id},
	} {
		for _, name := range names {
			disk := newDisk(t)
			finder, _ := process(disk)
			finder.Add(byCheck, 4, FindingOf(base.WrapDamage(fmt.Errorf("key %s: %w", name, cause)), false))
			reader, _ := process(disk)
			expect(t, reader, 1)
			e := reader.List()[0]
			seq, _ := e.Record()
			if got := (place{e.File, e.Offset, seq, e.Value}); got != want {
				t.Errorf("key %s: %v: got %+v, expected %+v", name, cause, got, want)
			}
		}
	}
}

func TestRecordOfAnEntry(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile(vectors + "with-record")
	if err != nil {
		t.Fatal(err)
	}
	released := bytes.TrimSuffix(text, []byte("record 3\n"))
	for _, stored := range [][]byte{text, released} {
		e, err := parse(stored)
		if seq, _ := e.Record(); err != nil || seq != 3 || !bytes.Equal(e.text(), text) {
			t.Errorf("%s\nis read as %+v, %v", stored, e, err)
		}
	}
	var s string
	var n int
	if _, err := fmt.Sscanf(string(text), entryForm, &s, &n, &s, &s, &s, &s, &s, &n); err != nil {
		t.Errorf("the parser of 0.3.0 fails: %v", err)
	}
}
