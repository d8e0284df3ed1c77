package damage

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/storage/flaw"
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

// recordForm follows in an entry about the log. Earlier releases neither write nor read it.
const recordForm = "record %d\n"

func (e Entry) text() []byte {
	text := fmt.Appendf(nil, entryForm, e.File, e.Offset, e.What, e.By, e.Scope, e.Value, e.Time.Format(time.RFC3339Nano), e.Size)
	if inLog(e.File) {
		text = fmt.Appendf(text, recordForm, e.Facts.Record)
	}
	return text
}

func parse(text []byte) (e Entry, err error) {
	var value, at string
	r := strings.NewReader(string(text))
	if _, err = fmt.Fscanf(r, entryForm, &e.File, &e.Offset, &e.What, &e.By, &e.Scope, &value, &at, &e.Size); err != nil {
		return e, fmt.Errorf("expected an entry of version 1: %w", err)
	}
	if inLog(e.File) {
		if _, absent := fmt.Fscanf(r, recordForm, &e.Facts.Record); absent != nil {
			e.Facts.Record = recordIn(e.What)
		}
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

// Record returns the record that an entry about the log names. The damaged line may be an earlier one of its group.
func (e Entry) Record() (seq uint64, ok bool) { return e.Facts.Record, e.Facts.Record != 0 }

// newEntry keeps those facts of a finding that an entry's file can hold.
func newEntry(f base.Finding, from Source, now time.Time, size uint64) Entry {
	e := Entry{f, from, now.UTC(), size}
	e.What = fmt.Sprintf("%.*s", maxWhat, strings.ReplaceAll(f.What, "\n", "; "))
	e.Value, e.Facts = cmp.Or(from.Value, f.Facts.Value), flaw.Facts{}
	if inLog(f.File) {
		e.Facts.Record = f.Facts.Record
	}
	return e
}

// storedRecord matches a quoted name, which may have any words, or the number of a record.
var storedRecord = regexp.MustCompile(`(?s)"(?:\\.|[^"\\])*"?|records? (?:\d+ to )?(\d+)`)

// recordIn returns the record that an entry without that field names in its stored text, or 0.
func recordIn(what string) uint64 {
	for _, m := range storedRecord.FindAllStringSubmatch(what, -1) {
		if m[1] != "" {
			seq, _ := strconv.ParseUint(m[1], 10, 64) // a number out of range is after the end of every log
			return seq
		}
	}
	return 0
}
