package graven

import (
	"fmt"
	"io"
)

// rightMark puts the mark of a clean end right where the signed checkpoint and the log
// agree on another size, and neither log nor write-ahead log has anything behind it.
//
// A mark of more records may be a rotten digit, or the last that tells of a log and a
// checkpoint that were put back older. So the vault is readable then, and counts as
// restored: it is written again when a person has adopted it.
func (r *repairer) rightMark(s *scanner) error {
	mark, clean := readClean(r.dir)
	if !clean || mark == s.size {
		return nil
	}
	if at, err := behindEnd(r.dir, s.end); err != nil || at != nil {
		return err
	}
	if walWithin(r.dir, r.genesis, &r.opts, s.size) != nil {
		return nil // the next open brings these records back
	}
	what := fmt.Sprintf("the file said that the vault was closed at size %d, but the log and the signed checkpoint end at %d", mark, s.size)
	mirror, err := readMirror(r.dir)
	if err != nil {
		return err
	}
	if mark > s.size && mirror == "" {
		what += "; if the file was correct, records are lost, so the vault is read-only until you run graven adopt"
		if err := r.dir.Replace(restoredFile, restoredMark(s.size)); err != nil {
			return err
		}
	}
	return r.replace(cleanFile, what, func(w io.Writer) error {
		_, err := w.Write(cleanMark(s.size))
		return err
	})
}
