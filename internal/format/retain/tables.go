package retain

// Scopes name tables, but the keys of rows have only a table's number, which changes when the table is rewritten. A table
// marker ties a number to a name. So the rule knows the table of a row from the facts alone, and protection follows a table
// through renames and rewrites. The marker with the number 0 says that a name is tracked.

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"graven/internal/format/appendonly"
	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// TablePrefix begins the keys of table markers, which end with name/number.
const TablePrefix = Prefix + "table/"

// TableMarker returns the key that ties the rows under a number to a table's name.
func TableMarker(name string, number int64) string {
	return TablePrefix + name + "/" + strconv.FormatInt(number, 10)
}

// ParseTableMarker reads what [TableMarker] writes.
func ParseTableMarker(key string) (name string, number int64, err error) {
	rest := strings.TrimPrefix(key, TablePrefix)
	slash := strings.LastIndexByte(rest, '/')
	name = rest[:max(slash, 0)]
	if number, err = strconv.ParseInt(rest[slash+1:], 10, 64); err != nil || number < 0 || TableMarker(name, number) != key {
		return "", 0, errors.New("a table marker must have a name and a number")
	}
	return name, number, tableScope(name).Check()
}

func tableScope(name string) retention.Scope {
	return retention.Scope{Kind: retention.OfTable, Value: name}
}

// TableOf returns the number of the table that an op of the kind [Row] belongs to, or -1. isRow is false for the entry
// of an index.
func TableOf(op *record.Op) (number int64, isRow bool) {
	head, rest, _ := bytes.Cut(op.Key, []byte(" "))
	if op.Space != record.SpaceSQL || len(head) < 2 {
		return -1, false
	}
	number, err := strconv.ParseInt(string(head[1:]), 10, 64)
	if err != nil || number < 1 {
		return -1, false
	}
	return number, bytes.HasPrefix(rest, []byte("a0 "))
}

// TableKeys returns what the keys of a table's rows and index entries begin with.
func TableKeys(number int64) []byte {
	digits := strconv.FormatInt(number, 10)
	return fmt.Appendf(nil, "%c%s ", 'a'+len(digits)-1, digits)
}

// tableNames has the sorted names that each number is marked with. The value never changes.
type tableNames map[int64][]string

func readTableNames(log Log) (tableNames, error) {
	names := tableNames{}
	for f, err := range log.Facts(TablePrefix) {
		if err != nil {
			return nil, err
		}
		name, number, err := ParseTableMarker(f.Key)
		if err != nil {
			return nil, breach("the fact %q: %v", f.Key, err)
		}
		names[number] = append(names[number], name)
	}
	for _, list := range names {
		slices.Sort(list)
	}
	return names, nil
}

func (t tableNames) has(name string, number int64) bool {
	_, found := slices.BinarySearch(t[number], name)
	return found
}

func (t tableNames) with(name string, number int64) tableNames {
	names := tableNames{}
	maps.Copy(names, t)
	names[number] = append(slices.Clone(t[number]), name)
	slices.Sort(names[number])
	return names
}

// of returns the tracked names of a table: its own, and those of its numbers.
func (t tableNames) of(name string, numbers []int64) (names []string) {
	if t.has(name, 0) {
		names = append(names, name)
	}
	for _, number := range numbers {
		if number > 0 {
			names = append(names, t[number]...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Tracks reports whether the tables of a name get markers. A fact can have the scope of a table only then.
func (s Classes) Tracks(table string) bool { return s.tables.has(table, 0) }

// TableBinding returns the binding for a table with a name and its present and earlier numbers, or nil. Do not change it.
func (s Classes) TableBinding(name string, numbers []int64) *retention.Binding {
	return s.bound.ofTable(s.tables.of(name, numbers), upcoming)
}

// TableClass is [Classes.TableBinding] for a writer. Without a binding, it returns an encrypted default class, with no scope.
func (s Classes) TableClass(name string, numbers []int64, defaultClass string) *retention.Binding {
	b := s.TableBinding(name, numbers)
	if b == nil && s.Encrypts(defaultClass) {
		return &retention.Binding{Class: defaultClass}
	}
	return b
}

// Definition is the part of a table's definition that the rule reads (docs/format.md §19).
type Definition struct {
	appendonly.Table
	Class       string `json:"class"`
	DataSubject int    `json:"dataSubject"`
}

// DefinitionKey returns the key of a table's definition in the SQL space.
func DefinitionKey(table string) []byte { return appendonly.NameKey(appendonly.TablePrefix, table) }

// ParseDefinition reads the value of a [DefinitionKey].
func ParseDefinition(key, text []byte) (*Definition, error) {
	d := new(Definition)
	if err := json.Unmarshal(text, d); err != nil {
		return nil, err
	}
	if !bytes.Equal(DefinitionKey(d.Name), key) || slices.Min(d.Numbers()) < 1 {
		return nil, errors.New("it has another name than its key, or a number below 1")
	}
	return d, nil
}

// Numbers returns all that the table has had.
func (d *Definition) Numbers() []int64 { return append(slices.Clone(d.Earlier), d.Number) }

// Fits refuses a table whose rows would not be stored as a binding demands.
func (s Classes) Fits(d *Definition, b *retention.Binding) error {
	class, column := "", d.subjectColumn()
	if s.Encrypts(b.Class) {
		class = b.Class
	}
	var has string
	switch {
	case d.Class == "" && class != "":
		has = "is not encrypted"
	case d.Class != class:
		has = fmt.Sprintf("has the class %q", d.Class)
	case column == "" && b.NeedsSubject():
		has = "has no data subject column"
	case b.SubjectColumn != "" && column != b.SubjectColumn:
		has = fmt.Sprintf("has its data subject in column %q", column)
	default:
		return nil
	}
	return breach("%v, but table %q %s", b, d.Name, has).because(errreason.Binding)
}

// judgeDefinitions checks that each table which a transaction defines fits its bindings, and has its markers. For a new
// transaction it lists the missing markers instead, and returns the classes with them.
func (s Classes) judgeDefinitions(tx *Tx) (Classes, error) {
	tx.TableMarkers = nil
	for i := 0; i < len(tx.Ops) && len(s.tables) > 0; i++ {
		if op := &tx.Ops[i]; op.Kind != record.OpPut || !appendonly.Defines(op) {
			continue
		}
		d, err := definitionIn(tx, i)
		if err != nil {
			return s, err
		}
		for _, name := range s.tables.of(d.Name, d.Numbers()) {
			if b := s.bound.byScope[tableScope(name)].at(upcoming); b != nil {
				if err := s.Fits(d, b); err != nil {
					return s, err
				}
			}
			for _, number := range d.Numbers() {
				if !s.tables.has(name, number) {
					s.tables, tx.TableMarkers = s.tables.with(name, number), append(tx.TableMarkers, TableMarker(name, number))
				}
			}
		}
	}
	if len(tx.TableMarkers) > 0 && (!tx.New || readsFacts(tx.Ops) || HasFacts(tx.Ops)) {
		return s, breach("a table is defined without the marker %q before it", tx.TableMarkers[0])
	}
	return s, nil
}

func definitionIn(tx *Tx, i int) (*Definition, error) {
	op := &tx.Ops[i]
	if op.Chunks != nil || op.Enc != "" {
		return nil, breach("the definition %q is larger than the vault's value limit, or encrypted, so it cannot be checked against the bindings and holds of tables", op.Key)
	}
	text, err := tx.Value(i)
	if err != nil {
		return nil, err
	}
	d, err := ParseDefinition(op.Key, text)
	if err != nil {
		return nil, breach("the definition %q is not valid: %v", op.Key, err)
	}
	return d, nil
}

func (j *factJudge) tableMarker(c change) error {
	name, number, err := ParseTableMarker(c.key)
	switch {
	case err != nil:
		return c.malformed(err)
	case c.last.Seq != 0:
		return &Breach{Text: fmt.Sprintf("record %d has written the marker %q already", c.last.Seq, c.key), Stale: true}
	}
	j.after.tables = j.after.tables.with(name, number)
	return j.tracked(c, tableScope(name))
}

// tracked refuses a fact whose scope is a table that gets no markers, because it would select nothing.
func (j *factJudge) tracked(c change, s retention.Scope) error {
	if s, _ = s.Dates(); s.Kind == retention.OfTable && !j.before.Tracks(s.Value) && !j.puts(TableMarker(s.Value, 0)) {
		return c.malformed("it requires the fact " + TableMarker(s.Value, 0))
	}
	return nil
}
