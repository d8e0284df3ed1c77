package datakeys

import (
	"errors"
	"io/fs"
	"path"
	"strings"
	"testing"

	"graven/internal/format/record/retention"
	"graven/internal/storage/fsx"
)

// rootsFiles is a disk on which the notes belong to another user.
type rootsFiles struct{ fsx.Disk }

func (d rootsFiles) Open(name string, mode fsx.Mode) (fsx.File, error) {
	if _, err := d.Stat(name); err == nil && path.Ext(name) == ".json" {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrPermission}
	}
	return d.Disk.Open(name, mode)
}

func TestAnUnreadableNoteIsNotTakenForAbsent(t *testing.T) {
	for _, id := range []string{"", "a-key-backup"} {
		disk := fsx.NewMem()
		if err := disk.Mkdir(keyBackupNotes, false); err != nil {
			t.Fatal(err)
		}
		rules := fsx.Rules{{Pattern: "**", Verbs: fsx.Replace}}
		readable, denied := &Ring{Config: Config{Dir: fsx.NewDir(disk, rules)}}, &Ring{Config: Config{Dir: fsx.NewDir(rootsFiles{disk}, rules)}}
		if pending := PendingCopies(denied.Copies(), 1, ""); len(pending) != 0 {
			t.Errorf("without notes: %q", pending)
		}
		if err := readable.storeCopy(Copy{KeyringBackup: retention.KeyringBackup{Name: "nightly"}, ID: id}); err != nil {
			t.Fatal(err)
		}
		if pending := PendingCopies(denied.Copies(), 1, ""); len(pending) != 1 || !strings.Contains(pending[0].Text, "permission denied") {
			t.Errorf("id %q: %q", id, pending)
		}
		if err := denied.outdateCopies(); errors.Is(err, fs.ErrPermission) != (id == "") || readable.Copy("nightly").Name == "" {
			t.Errorf("id %q: %v, and the notes are %v", id, err, readable.Copies())
		}
	}
}

func TestAnUnreadableNoteOfFormerNodes(t *testing.T) {
	for _, cause := range []error{fs.ErrPermission, fsx.ErrIO} {
		disk, rules := fsx.NewMem(), fsx.Rules{{Pattern: "**", Verbs: fsx.Replace}}
		failing := fsx.Fault(disk, func(c fsx.Call) error {
			if c.Op == "open" && c.Name == formerFile {
				return cause
			}
			return nil
		})
		readable, unreadable := &Ring{Config: Config{Dir: fsx.NewDir(disk, rules)}}, &Ring{Config: Config{Dir: fsx.NewDir(failing, rules)}}
		if err := readable.NoteFormer(FormerNodes{"a": false}); err != nil {
			t.Fatal(err)
		}
		if pending := unreadable.PendingElsewhere(t.Context(), 1); len(pending) != 1 || !strings.Contains(pending[0].Text, cause.Error()) {
			t.Errorf("%v: the report has %q", cause, pending)
		}
		if err := unreadable.NoteFormer(FormerNodes{"b": false}); !errors.Is(err, cause) {
			t.Errorf("%v: the note was replaced by %v: %v", cause, readable.Former(), err)
		}
	}
}
