package pack

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
)

// Selection says what a package holds. The zero value selects the whole vault: all keys, all tables, and the values
// that were appended without a key.
type Selection struct {
	// Prefix selects the keys that begin with it, and Tables the SQL tables with these exact names. If either is set,
	// the package holds only what the two select.
	Prefix []byte
	Tables []string
	// Hold narrows the selection to what the legal holds of this matter cover.
	Hold string
	// WithLog adds every record of the log, without the values. It discloses the keys, actors and hashes of the whole
	// vault. Only then is a hold on a class or on a data subject proven complete.
	WithLog bool
	// Dates narrows the selection to what was written then. Its bounds must be in the years 1 to 9999.
	Dates retention.Dates
	// OwnDates also selects the files whose own date is within Dates. That date is the claim of their writer, such as a
	// modification time in the metadata of an import. It requires version 4 of the format.
	OwnDates bool
	// Pseudonym narrows the selection to the values of one data subject; see export.PseudonymOf. It excludes Hold.
	Pseudonym string
	// Events selects the batches that a search reads, and adds its result. It excludes all other fields but WithLog.
	Events *events.Query
}

const (
	maxTableName = 255     // keeps the key of a table's definition within the limit of keys
	maxSelection = 8 << 10 // keeps the report within what a signer accepts
)

// Check returns an error unless the selection is well formed.
func (s Selection) Check() error {
	if len(s.Prefix) > record.MaxKey {
		return fmt.Errorf("the prefix has %d bytes, expected at most %d", len(s.Prefix), record.MaxKey)
	}
	for _, name := range s.Tables {
		if name == "" || len(name) > maxTableName || !utf8.ValidString(name) {
			return fmt.Errorf("table name %.80q: expected 1 to %d bytes of UTF-8", name, maxTableName)
		}
	}
	if len(s.json()) > maxSelection {
		return fmt.Errorf("the selection has more than %d bytes; name fewer tables or conditions", maxSelection)
	}
	if err := s.Dates.Check(); err != nil {
		return err
	}
	switch from := s.Dates.From.UTC().Year(); {
	case from < 1 || max(from, s.Dates.Before.UTC().Year()) > 9999:
		return errors.New("the dates must be in the years 1 to 9999")
	case s.OwnDates && s.Dates.IsZero():
		return errors.New("selecting by own dates requires a range of dates")
	case s.Events != nil && (len(s.Prefix)+len(s.Tables) > 0 || s.Hold != "" || s.Pseudonym != "" || !s.Dates.IsZero()):
		return errors.New("a package for a search of events cannot select anything else")
	case s.Events != nil:
		return s.Events.Check()
	case s.Hold != "" && s.Pseudonym != "":
		return errors.New("a package is for a matter or for a data subject, not for both")
	case s.Hold != "":
		return retention.CheckMatter(s.Hold)
	case s.Pseudonym != "":
		return retention.Scope{Kind: retention.OfPseudonym, Value: s.Pseudonym}.Check()
	}
	return nil
}

// Narrowed reports whether the selection names a prefix, tables or events.
func (s Selection) Narrowed() bool { return len(s.Prefix) > 0 || len(s.Tables) > 0 || s.Events != nil }

func (s Selection) sortedTables() []string {
	return slices.Compact(slices.Sorted(slices.Values(s.Tables)))
}

// String describes the selection for people.
func (s Selection) String() string {
	if s.Events != nil {
		return s.Events.String()
	}
	what := s.place()
	if s.Pseudonym != "" {
		what = "the values of the data subject with the pseudonym " + s.Pseudonym + " in " + what
	}
	if !s.Dates.IsZero() {
		what += ", as far as written " + s.Dates.String()
	}
	if s.OwnDates {
		what += ", or dated then by their writer"
	}
	return what
}

func (s Selection) place() string {
	var places []string
	if len(s.Prefix) > 0 {
		places = append(places, "the keys that begin with "+strconv.Quote(string(s.Prefix)))
	}
	for _, name := range s.sortedTables() {
		places = append(places, "the table "+strconv.Quote(name))
	}
	where := strings.Join(places, " and ")
	if s.Hold == "" && where == "" {
		return "the whole vault"
	}
	if s.Hold == "" {
		return where
	}
	held := "what the holds of the matter " + strconv.Quote(s.Hold) + " cover"
	if where == "" {
		return held
	}
	return held + " in " + where
}

// MarshalJSON returns the selection's one spelling, which the report has.
func (s Selection) MarshalJSON() ([]byte, error) { return s.json(), nil }

func (s Selection) json() []byte {
	var members [][]byte
	if len(s.Prefix) > 0 && utf8.Valid(s.Prefix) {
		members = append(members, record.AppendString([]byte(`"prefix":`), string(s.Prefix)))
	} else if len(s.Prefix) > 0 {
		members = append(members, record.AppendString([]byte(`"prefix64":`), base64.StdEncoding.EncodeToString(s.Prefix)))
	}
	if len(s.Tables) > 0 {
		var names [][]byte
		for _, name := range s.sortedTables() {
			names = append(names, record.AppendString(nil, name))
		}
		members = append(members, fmt.Appendf(nil, `"tables":[%s]`, bytes.Join(names, []byte(","))))
	}
	if s.Hold != "" {
		members = append(members, record.AppendString([]byte(`"hold":`), s.Hold))
	}
	if s.Pseudonym != "" {
		members = append(members, record.AppendString([]byte(`"pseudonym":`), s.Pseudonym))
	}
	if !s.Dates.From.IsZero() {
		members = append(members, record.AppendString([]byte(`"from":`), s.Dates.From.UTC().Format(TimeLayout)))
	}
	if !s.Dates.Before.IsZero() {
		members = append(members, record.AppendString([]byte(`"before":`), s.Dates.Before.UTC().Format(TimeLayout)))
	}
	if s.OwnDates {
		members = append(members, []byte(`"ownDates":true`))
	}
	if s.Events != nil {
		members = append(members, s.Events.AppendJSON([]byte(`"events":`)))
	}
	if s.WithLog {
		members = append(members, []byte(`"log":true`))
	}
	return fmt.Appendf(nil, "{%s}", bytes.Join(members, []byte(",")))
}

func parseSelection(text string) (Selection, error) {
	var in struct {
		Prefix, Hold  string
		Prefix64      []byte
		Tables        []string
		Log, OwnDates bool
		Pseudonym     string
		Events        *events.Query
		retention.Dates
	}
	if err := json.Unmarshal([]byte(text), &in); err != nil {
		return Selection{}, err
	}
	s := Selection{Prefix: append(in.Prefix64, in.Prefix...), Tables: in.Tables, Hold: in.Hold, WithLog: in.Log, Dates: in.Dates, OwnDates: in.OwnDates, Pseudonym: in.Pseudonym, Events: in.Events}
	if string(s.json()) != text {
		return s, errors.New("it is not in canonical form")
	}
	return s, s.Check()
}
