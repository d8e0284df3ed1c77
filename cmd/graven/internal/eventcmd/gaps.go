package eventcmd

// A follower never passes over lines in silence. If their file may still exist, it stops. If it is gone, an event in the stream
// says so, because nobody who searches the stream later sees the follower's output.

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
)

// noteGap keeps a gap for [follower.recordGaps]. The cursor is not saved until then.
func (f *follower) noteGap(format string, args ...any) {
	f.gaps = append(f.gaps, fmt.Sprintf(format, args...))
}

// recordGaps commits an event for each gap. Its time is that of the last write which was read, so that it follows those lines. A
// crash after the commit repeats the event.
func (f *follower) recordGaps(ctx context.Context) error {
	var l lot
	for _, gap := range f.gaps {
		line, err := f.gapEvent(gap)
		if err != nil {
			return err
		}
		l.add(line)
	}
	f.lead = ""
	if err := f.commit(ctx, &l, "events-"+rand.Text()); err != nil {
		return err
	}
	f.sayRecorded(f.gaps)
	f.gaps = nil
	return nil
}

func (f *follower) gapEvent(gap string) ([]byte, error) {
	event := map[string]any{"graven": "gap", "file": f.path, "message": gap, "noticed": time.Now().UTC()}
	event[cmp.Or(f.stream.TimeField, "time")] = f.cursor.Since.UTC()
	return json.Marshal(event)
}

func (f *follower) sayRecorded(gaps []string) {
	for _, gap := range gaps {
		f.app.Talk("note: recorded a gap in the stream: %s", cli.OneLine(gap))
	}
}

// passOver notes a file that may belong to the log or to another program. Only a person can tell, so the command stops once for
// each name.
func (f *follower) passOver(name, why string) {
	f.noteGap("skipped %s, %s; unless it is another program's log, its lines are MISSING from the stream", name, why)
	if c := f.cursor; !slices.Contains(c.Skipped, name) && !slices.Contains(f.doubted, name) {
		f.doubted = append(f.doubted, name)
		f.stop = cli.WithHint(fmt.Errorf("%w: cannot tell whether %s belongs to the log %s", base.ErrInvalid, name, f.path),
			notice.Sprintf("If it does, add it with: %s. Then start this command again; it skips that file.", notice.Run("graven events add %s %s", f.stream.Name, name)))
	}
}

// stopIfInDoubt returns the error of a doubt, whose gap must be recorded, and lets the next run pass it.
func (f *follower) stopIfInDoubt() error {
	if c := f.cursor; f.stop != nil {
		c.Skipped, f.unsaved = append(c.Skipped[max(0, len(c.Skipped)-maxKnown):], f.doubted...), true
	}
	return f.stop
}

// refuseUndecodable stops at a rotated file that cannot be decoded, unless it has no new lines.
func (f *follower) refuseUndecodable(l *logFile, reason error) error {
	written := l.info.ModTime()
	wasRead := func(k *knownFile) bool { return !k.Growing && k.Modified.Equal(written) }
	switch {
	case !written.After(f.cursor.Since) || slices.ContainsFunc(f.cursor.Files, wasRead):
		return nil
	case time.Since(written).Abs() < 3*quietFor: // a compressor may be writing it
		return errMoved
	}
	return cli.WithHint(fmt.Errorf("the rotated file %s may have new lines, but cannot be read: %w", l.Name(), reason),
		"Decompress it in its folder, and start this command again. Compress later files with gzip, zstd or bzip2.")
}

// refuseRenamed stops if a file near the log has the lines that were read last, under a name that no known rotation gives.
func (f *follower) refuseRenamed(files *fileSet) error {
	lost := slices.IndexFunc(f.cursor.Files, func(k *knownFile) bool { return k.Growing && !files.holds(k) })
	if lost < 0 {
		return nil
	}
	k := f.cursor.Files[lost]
	for _, name := range f.neighbours() {
		l, err := openLog(name)
		if err != nil {
			continue
		}
		isListed := slices.ContainsFunc(files.all(), func(other *logFile) bool { return os.SameFile(other.info, l.info) })
		continues := !isListed && l.recognise([]*knownFile{new(*k)}) == nil && l.known != nil
		_ = l.Close() // nothing was written to it
		if continues {
			return cli.WithHint(fmt.Errorf("%w: %s was rotated to %s, and that name is not read", base.ErrInvalid, f.path, name), f.renameAdvice())
		}
	}
	return nil
}

func (f *follower) renameAdvice() string {
	return fmt.Sprintf("Give rotated files a number or a date, as in %s.1, and name another folder with --rotated-dir. Then start this command again.", filepath.Base(f.path))
}

// neighbours returns the regular files in the log's folders and directly below them.
func (f *follower) neighbours() (names []string) {
	var list func(dir string, depth int)
	list = func(dir string, depth int) {
		entries, _ := os.ReadDir(dir) // an unreadable folder is as good as gone
		for _, e := range entries {
			if name := filepath.Join(dir, e.Name()); e.Type().IsRegular() {
				names = append(names, name)
			} else if e.IsDir() && depth > 0 {
				list(name, depth-1)
			}
		}
	}
	for _, dir := range slices.Compact([]string{filepath.Dir(f.path), filepath.Dir(cmp.Or(f.target, f.path)), cmp.Or(f.rotatedDir, filepath.Dir(f.path))}) {
		list(dir, 1)
	}
	return names
}

// noteMissingNumbers finds a deleted app.log.1 if the lines that were read last are in app.log.2.
func (f *follower) noteMissingNumbers(files *fileSet) {
	number := func(name string) int {
		digits := strings.TrimPrefix(compressedName.ReplaceAllString(filepath.Base(name), ""), filepath.Base(f.path)+".")
		if n, err := strconv.Atoi(digits); err == nil && n <= maxPassed { // a greater one is a date
			return n
		}
		return 0
	}
	for _, l := range files.rotated {
		if l.known == nil || !l.known.Growing || l.known == files.liveKnown() {
			continue
		}
		for n := number(l.Name()) - 1; n > 0; n-- {
			if !slices.ContainsFunc(f.listed, func(r rotated) bool { return number(r.name) == n }) {
				f.noteGap("no rotated file has the number %d, which follows %s; if one had, its lines are MISSING from the stream", n, l.Name())
				break
			}
		}
	}
}
