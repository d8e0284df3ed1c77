package damage

import (
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"graven/internal/engine/base"
	"graven/internal/fsx"
	"graven/internal/storage/block"
	"graven/record"
)

// Source says how damage was found.
type Source struct {
	// By names the finder, such as "read". It is empty if the bytes may be another copy's; nothing is recorded then.
	By string
	// Scope names the kind of check that can clear the entry. It is empty for the check of the vault's files.
	Scope string
	// Value is the affected artifact or chunked value, or zero.
	Value record.ID
}

// Entry is one piece of damage.
type Entry struct {
	base.Finding
	Source
	Time time.Time
	Size uint64 // of the log, as far as the finder saw it
}

// entryForm is the text of an entry's file (docs/format.md §16).
const entryForm = "graven damage 1\nfile %q\noffset %d\nwhat %q\nby %q\nscope %q\nvalue %s\ntime %s\nsize %d\n"

func (e Entry) text() []byte {
	return fmt.Appendf(nil, entryForm, e.File, e.Offset, e.What, e.By, e.Scope, e.Value, e.Time.Format(time.RFC3339Nano), e.Size)
}

func parse(text []byte) (e Entry, err error) {
	var value, at string
	if _, err = fmt.Sscanf(string(text), entryForm, &e.File, &e.Offset, &e.What, &e.By, &e.Scope, &value, &at, &e.Size); err != nil {
		return e, fmt.Errorf("expected an entry of version 1: %w", err)
	}
	if e.Value, err = record.ParseID(value); err == nil {
		e.Time, err = time.Parse(time.RFC3339Nano, at)
	}
	return e, err
}

// name returns the entry's file. Finders describe the same damage in different words, so the place identifies it.
func (e Entry) name() string {
	within := ""
	switch {
	case e.Offset > 0:
		within = strconv.FormatInt(e.Offset, 10)
	case e.Value != record.ID{}:
		within = e.Value.String()
	case e.File == "":
		within = e.What
	}
	return prefix + record.IDOf([]byte(e.Scope + "\n" + e.File + "\n" + within)).Hex()[:32]
}

// Reports of damage come from many packages, mostly as text. They all name places, values and records in these ways.
var (
	placeIn  = pattern(`(log/log-\w+\.jsonl|blocks/\w+/[\w./-]+)(?:(?:,|:| at) offset (\d+))?`)
	valueIn  = pattern(`(?:artifact|frame|value) (sha256:\w{64})`)
	recordIn = pattern(`records? (?:\d+ to )?(\d+)`)
)

func pattern(expr string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expr) })
}

// Record returns the record that an entry about the log names. The damaged line may be an earlier one of its group.
func (e Entry) Record() (seq uint64, ok bool) {
	m := recordIn().FindStringSubmatch(e.What)
	if m == nil || !strings.HasPrefix(e.File, "log/") {
		return 0, false
	}
	seq, err := strconv.ParseUint(m[1], 10, 64)
	return seq, err == nil
}

// FindingOf returns the finding for an error, which is benign unless the log or the blocks are damaged. racing says that
// another process may be writing. An open block and its artifacts can then seem lost because they were just sealed.
func FindingOf(err error, racing bool) base.Finding {
	f := base.Finding{Offset: -1, What: strings.TrimPrefix(err.Error(), base.ErrDamaged.Error()+": ")}
	if d, is := errors.AsType[*block.Damage](err); is {
		f.File, f.Offset, f.What = d.File, d.Offset, d.Error()
	}
	if m := placeIn().FindStringSubmatch(f.What); m != nil {
		f.File, f.What = m[1], strings.TrimLeft(strings.TrimPrefix(f.What, m[0]), ":, ")
		if offset, err := strconv.ParseInt(m[2], 10, 64); err == nil {
			f.Offset = offset
		}
	}
	lost := errors.Is(err, fs.ErrNotExist) || errors.Is(err, block.ErrMissing) || errors.Is(err, block.ErrNotFound)
	permanent := strings.HasPrefix(f.File, "log/") || strings.HasPrefix(f.File, "blocks/sealed/")
	f.Benign = !errors.Is(err, base.ErrDamaged) || base.IsDerivedDamage(err) || base.IsTileDamage(err) ||
		lost && !permanent && (racing || f.File == "" && errors.Is(err, fs.ErrNotExist))
	return f
}

// inconclusive reports whether a finding only shows that this process could not open a file.
func inconclusive(f base.Finding) bool {
	return strings.Contains(f.What, fs.ErrPermission.Error()) || strings.Contains(f.What, fsx.ErrTooManyFiles.Error())
}
