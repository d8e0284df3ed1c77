package pack

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// ReportFile is the name of the report in a package. A folder with this file is taken for a package.
const ReportFile = "report.txt"

// TimeLayout is how a package spells times, as the log does.
const TimeLayout = "2006-01-02T15:04:05.000000000Z"

// Counts says how much a package holds.
type Counts struct {
	Entries uint64 `json:"entries"`           // of the audit trail
	Keys    uint64 `json:"keys"`              // with their whole history, deleted ones included; rows of tables do not count
	Values  uint64 `json:"values"`            // entries that have a file
	Erased  uint64 `json:"erased"`            // entries whose value was shredded or disposed of
	Stamped uint64 `json:"stamped"`           // values that have an evidence record
	Tables  uint64 `json:"tables"`            // tables that have a CSV file
	Rows    uint64 `json:"rows"`              // in these files
	Roots   uint64 `json:"roots"`             // certificates of time-stamping authorities
	Lists   uint64 `json:"lists"`             // list proofs
	Parts   uint64 `json:"parts"`             // of the trail
	Omitted uint64 `json:"omitted,omitempty"` // ops that are listed as left out; since version 2
	Lost    uint64 `json:"lost,omitempty"`    // entries whose data key is written off; since version 2
	// Possible counts the matches of a search that may have happened outside its dates; since version 5.
	Possible uint64 `json:"possible,omitempty"`
}

type count struct {
	name  string
	value *uint64
}

func (r *Report) fields() []count {
	c := &r.Counts
	fields := []count{
		{"entries", &c.Entries},
		{"keys", &c.Keys},
		{"values", &c.Values},
		{"erased", &c.Erased},
		{"stamped", &c.Stamped},
		{"tables", &c.Tables},
		{"rows", &c.Rows},
		{"roots", &c.Roots},
		{"lists", &c.Lists},
		{"parts", &c.Parts},
	}
	if r.Version > 1 {
		fields = append(fields, count{"omitted", &c.Omitted})
	}
	if r.Version > 1 && c.Lost > 0 {
		fields = append(fields, count{"lost", &c.Lost})
	}
	if r.Version > 4 {
		fields = append(fields, count{"possible", &c.Possible})
	}
	return fields
}

// ChangeKinds returns the kinds of entries that say what happened to a version after it was written.
func ChangeKinds() []string { return []string{"s3-delete", "lock", "s3-hold"} }

// Report is the integrity report of a package.
type Report struct {
	Checkpoint proof.Checkpoint // all proofs are under it
	Key        string           // the log's verifier key, by the package's own claim
	Created    time.Time        // by the clock of the program that wrote the package
	Selection  Selection
	Position   uint64    // the newest record that counts
	Commit     uint64    // the first commit at or after Position
	Time       time.Time // of that commit, by the log's clock
	// Complete is true if the proofs show that nothing is missing. It is false for a hold on a class or a data
	// subject, and for [Selection.Pseudonym], without [Selection.WithLog].
	Complete bool
	// Withheld are those of [ChangeKinds] that no list proves complete, because it would only name other keys.
	Withheld []string
	Counts
	Notes   []string  // what is proven, in sentences
	Sums    record.ID // of SHA256SUMS without its last line, which is that of the report
	Version int       // of the format: 1 to 6. 0 means 1.
}

// Summary returns the text of the report without its last line, which depends on all files.
func (r *Report) Summary() []byte {
	c := r.Checkpoint
	text := fmt.Appendf(nil, "graven/audit-package/v%d\norigin %s\nsize %d\nroot %v\nkey %s\ncreated %s\nselection %s\nposition %d\ncommit %d\ntime %s\ncomplete %t\n",
		max(r.Version, 1), c.Origin, c.Size, c.Root, r.Key, r.Created.UTC().Format(TimeLayout), r.Selection.json(), r.Position, r.Commit, r.Time.UTC().Format(TimeLayout), r.Complete)
	if r.Version > 5 {
		text = fmt.Appendf(text, "withheld %s\n", cmp.Or(strings.Join(r.Withheld, " "), "none"))
	}
	for _, f := range r.fields() {
		text = fmt.Appendf(text, "%s %d\n", f.name, *f.value)
	}
	for _, note := range r.Notes {
		text = fmt.Appendf(text, "note %s\n", note)
	}
	return text
}

// Text returns the text that is signed.
func (r *Report) Text() []byte { return fmt.Appendf(r.Summary(), "sums %v\n", r.Sums) }

// ParseReport reads what [Report.Text] writes, and nothing else. It verifies nothing. Errors wrap [proof.ErrFormat] or
// [proof.ErrUnknownVersion].
func ParseReport(text []byte) (*Report, error) {
	first, rest, _ := strings.Cut(string(text), "\n")
	version, ok := strings.CutPrefix(first, "graven/audit-package/v")
	if ok && !slices.Contains([]string{"1", "2", "3", "4", "5", "6"}, version) && isNumber(version) {
		return nil, fmt.Errorf("%w: the package has version %s of its format; use a newer program", proof.ErrUnknownVersion, version)
	}
	if !record.IsAuditReport(text) {
		return nil, fmt.Errorf("%w report: expected the line %q, and then lines of a name and a value", proof.ErrFormat, strings.TrimSpace(record.AuditReportHeader))
	}
	r, fields := &Report{Version: int(version[0] - '0')}, map[string]string{}
	for line := range strings.Lines(rest) {
		name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		if fields[name] = value; name == "note" {
			r.Notes = append(r.Notes, value)
		}
	}
	r.Checkpoint.Origin, r.Key, r.Complete = fields["origin"], fields["key"], fields["complete"] == "true"
	r.Withheld = slices.DeleteFunc(ChangeKinds(), func(kind string) bool { return !slices.Contains(strings.Fields(fields["withheld"]), kind) })
	var errs [5]error
	r.Checkpoint.Root, errs[0] = merkle.ParseHash(fields["root"])
	r.Created, errs[1] = time.Parse(TimeLayout, fields["created"])
	r.Time, errs[2] = time.Parse(TimeLayout, fields["time"])
	r.Selection, errs[3] = parseSelection(fields["selection"])
	r.Sums, errs[4] = record.ParseID(fields["sums"])
	if err := errors.Join(errs[:]...); err != nil {
		return nil, fmt.Errorf("%w report: %v", proof.ErrFormat, err)
	}
	for _, f := range append(r.fields(), count{"lost", &r.Lost}, count{"size", &r.Checkpoint.Size}, count{"position", &r.Position}, count{"commit", &r.Commit}) {
		*f.value, _ = strconv.ParseUint(fields[f.name], 10, 53) // writing it again shows what is wrong
	}
	if !bytes.Equal(r.Text(), text) {
		return nil, fmt.Errorf("%w report: it is not in canonical form", proof.ErrFormat)
	}
	return r, nil
}

func isNumber(s string) bool {
	_, err := strconv.ParseUint(s, 10, 63)
	return err == nil
}
