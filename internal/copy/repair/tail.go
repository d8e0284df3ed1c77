package repair

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/logscan"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
)

// Bytes behind the log's last commit keep a vault closed: they may be all that is left
// of a group. Those that an editor left are not, nor those that something in the middle of
// the log pushed behind its end. A repair takes them for such, and away, if mark or
// write-ahead log say too that the log ends there, and none begins as a later record does.

// endsWith reports whether the log ends with the last commit that was read, and all
// that its file has behind that is room, or too much.
func (r *repairer) endsWith(s *logscan.Scanner, open func(uint64) (io.ReadCloser, error)) (bool, error) {
	_, clean := vaultdir.ReadClean(r.dir)
	if end := r.end(); end != base.NoLimit && end != s.Size || !clean && !r.heldWhole {
		return false, nil
	}
	in, err := open(s.End.File)
	if err != nil {
		return false, err
	}
	defer in.Close()
	if _, err := io.CopyN(io.Discard, in, s.End.Offset); err != nil {
		return false, err
	}
	later := false
	err = eachLine(io.MultiReader(in, strings.NewReader("\n")), func(line []byte) error { // the last one may have no end
		if rec, err := record.Parse(line); err != nil || rec.Seq >= s.Size { // else it stands there a second time
			later = later || bytes.Contains(line, []byte(`{"v":`))
		}
		return r.ctx.Err()
	})
	return !later, err
}

// cutSurplus takes away what is too much where the log files are sound before it. They
// are kept as they were.
func (r *repairer) cutSurplus() error {
	if r.report.Failed() { // log and write-ahead log may be of two histories
		return nil
	}
	for _, first := range slices.Sorted(maps.Keys(r.ends)) {
		if err := r.cutFile(first, r.ends[first]); err != nil {
			return err
		}
	}
	return nil
}

func (r *repairer) cutFile(first uint64, end int64) error {
	own, err := r.dir.Open(vaultdir.LogName(first))
	if errors.Is(err, fs.ErrNotExist) {
		return nil // it is in the write-ahead log
	}
	if err != nil {
		return err
	}
	at, err := vaultdir.FirstNonzero(own, end)
	if err := errors.Join(err, own.Close()); err != nil || at < 0 { // only room
		return err
	}
	f, err := r.openOwn(first)
	if err != nil {
		return err
	}
	what := fmt.Sprintf("offset %d: unexpected bytes after the last commit in the file", at)
	err = r.replace(vaultdir.LogName(first), what, func(w io.Writer) error {
		_, err := io.Copy(w, io.NewSectionReader(f, 0, end))
		return err
	})
	return errors.Join(err, f.Close())
}
