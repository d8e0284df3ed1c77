package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/logscan"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/storage/journal"
	"graven/internal/util/iox"
)

// logPlace is the place between two groups of a log. The zero value is its start.
type logPlace struct {
	logscan.Position
	genesis *record.Genesis
	next    journal.Pos // where the next group begins
	groups  int         // before it
}

// groupEnd is where the log can be cut.
type groupEnd struct {
	size uint64
	root merkle.Hash
	at   journal.Pos
}

// readGroups visits the groups of a fragment that continue a log, until one does not. visit may return
// [logscan.ErrEnough]. Damage is no error.
func readGroups(ctx context.Context, f fragment, at logPlace, visit func(text []byte, before, after logPlace) error) error {
	in, err := f.Open(ctx, at.next.Offset-f.Offset, f.Offset+f.Size-at.next.Offset)
	if isGone(err) {
		return nil
	} else if err != nil {
		return err
	}
	defer in.Close()
	scan, lines := logscan.Resume(at.genesis, at.Position), logscan.NewLineReader(iox.ContextReader(ctx, in))
	var text []byte
	for file := at.next.File; at.next.File == file; {
		line, err := lines.Next()
		if err != nil && !isShort(err) && !isGone(err) && !errors.Is(err, logscan.ErrLongLine) {
			return err
		}
		if err != nil || scan.Line(scan.Next, line[:len(line)-1], at.next) != nil || scan.Genesis == nil {
			return nil
		}
		if text = append(text, line...); scan.Size != scan.Next {
			continue
		}
		end := journal.Pos{File: file, Offset: at.next.Offset + int64(len(text))}
		cursor := journal.CursorAfterGroup(journal.Options{FileRecords: scan.Genesis.FileRecords, FileBytes: scan.Genesis.FileBytes}, end, scan.Size)
		after := logPlace{scan.Position(), scan.Genesis, cursor.Pos(), at.groups + 1}
		if err := visit(text, at, after); err != nil {
			return err
		}
		at, text = after, text[:0]
	}
	return nil
}

// identify returns a manifest with the name and the id of the vault, for a backup that has lost its own for a reason.
func identify(ctx context.Context, from Ranges, reason error) (m *Manifest, err error) {
	fragments, err := from.Fragments()
	for _, f := range fragments {
		if err == nil && f.Name == vaultdir.LogName(0) && f.Offset == 0 {
			err = readGroups(ctx, f, logPlace{}, func(_ []byte, _, after logPlace) error {
				m = &Manifest{vault: after.genesis.Vault, name: after.genesis.Name}
				return logscan.ErrEnough
			})
		}
	}
	if m == nil {
		return nil, cmp.Or(err, reason)
	}
	return m, nil
}

// joinLog writes as much of the log as the fragments have without a gap. Only the next group or a checkpoint confirms
// all of a commit line, so if nothing continues the last group, other copies of that group are tried too.
func (s *salvager) joinLog() error {
	type attempt struct {
		root     merkle.Hash
		fragment int
	}
	tried := map[attempt]bool{}
	untried := func(at logPlace) (fragment, bool) {
		root := at.Tree.Root()
		for i, f := range s.fragments[vaultdir.LogName(at.next.File)] {
			if a := (attempt{root, i}); f.Offset <= at.next.Offset && at.next.Offset < f.Offset+f.Size && !tried[a] {
				tried[a] = true
				return f, true
			}
		}
		return fragment{}, false
	}
	var last, end logPlace // before and after the last group
	for {
		from := end
		f, found := untried(from)
		if !found && end.Tree.Root() != s.listed.head.Root {
			from = last
			f, found = untried(from)
		}
		if !found {
			break
		}
		out, err := s.dir.Append(f.Name, true)
		if err != nil {
			return err
		}
		err = readGroups(s.r.ctx, f, from, func(text []byte, before, after logPlace) error {
			last, end = before, after
			at := journal.Pos{File: before.next.File, Offset: before.next.Offset + int64(len(text))}
			s.ends = append(s.ends[:before.groups], groupEnd{after.Next, after.Tree.Root(), at})
			_, err := out.WriteAt(text, before.next.Offset)
			return err
		})
		if err = errors.Join(err, out.Close()); err != nil {
			return err
		}
	}
	if s.genesis = end.genesis; s.genesis == nil {
		return fmt.Errorf("%w: the first records of the log are lost, so no checkpoint has an intact log", base.ErrDamaged)
	}
	return s.cutLog(end.Next)
}

func (s *salvager) intactSize() uint64 { return s.ends[len(s.ends)-1].size }

func (s *salvager) endAt(size uint64) (groupEnd, bool) {
	i, found := slices.BinarySearchFunc(s.ends, size, func(e groupEnd, size uint64) int { return cmp.Compare(e.size, size) })
	return s.ends[min(i, len(s.ends)-1)], found
}

// cutLog ends the log at a size, and makes its files durable.
func (s *salvager) cutLog(size uint64) error {
	s.ends = slices.DeleteFunc(s.ends, func(e groupEnd) bool { return e.size > size })
	for i, e := range s.ends {
		if e.size < size && s.ends[i+1].at.File == e.at.File {
			continue
		}
		f, err := s.dir.Append(vaultdir.LogName(e.at.File), false)
		if err == nil {
			err = errors.Join(f.Truncate(e.at.Offset), f.Sync(), f.Close())
		}
		if err != nil {
			return err
		}
	}
	return nil
}
