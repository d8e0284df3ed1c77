package repair

import (
	"fmt"
	"io"

	"graven/internal/engine/logscan"
	"graven/internal/engine/vaultdir"
)

// rightMark puts the mark of a clean end right where the signed checkpoint and the log
// agree on another size, and neither log nor write-ahead log has anything behind it.
//
// A mark of more records may be a rotten digit, or the last that tells of a log and a
// checkpoint that were put back older. So the vault is readable then, and counts as
// restored: it is written again when a person has adopted it.
func (r *repairer) rightMark(s *logscan.Scanner) error {
	mark, clean := vaultdir.ReadClean(r.dir)
	if !clean || mark == s.Size {
		return nil
	}
	if at, err := vaultdir.BehindEnd(r.dir, s.End); err != nil || at != nil {
		return err
	}
	if vaultdir.WALWithin(r.dir, r.genesis, &r.opts, s.Size) != nil {
		return nil // the next open brings these records back
	}
	what := fmt.Sprintf("the file said that the vault was closed at size %d, but the log and the signed checkpoint end at %d", mark, s.Size)
	mirror, err := vaultdir.ReadMirror(r.dir)
	if err != nil {
		return err
	}
	if mark > s.Size && mirror == "" {
		what += "; if the file was correct, records are lost, so the vault is read-only until you run graven adopt"
		if err := r.dir.Replace(vaultdir.RestoredFile, vaultdir.RestoredMark(s.Size)); err != nil {
			return err
		}
	}
	return r.replace(vaultdir.CleanFile, what, func(w io.Writer) error {
		_, err := w.Write(vaultdir.CleanMark(s.Size))
		return err
	})
}
