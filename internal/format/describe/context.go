package describe

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"graven/internal/format/record"
)

// maxValues bounds the values that are read for one record.
const maxValues = 8

func (t *transaction) value(seq uint64, op *record.Op) []byte {
	if t.Value == nil || seq == 0 || t.valuesRead == maxValues {
		return nil
	}
	t.valuesRead++
	return t.Value(seq, string(op.Key))
}

func (t *transaction) addReason(op *record.Op) {
	var note map[string]any
	if json.Unmarshal(t.value(t.seq, op), &note) != nil {
		return
	}
	if reason, _ := note["reason"].(string); reason != "" && !slices.Contains(t.reasons, reason) {
		t.reasons = append(t.reasons, reason)
	}
}

type grant struct {
	Actor, Prefix, Expires string
	Roles                  []string
	Tables                 []struct{ Table string }
}

// addGrant names the holder and the rights of a grant. It reports false if the grant cannot be read.
func (t *transaction) addGrant(r *rule, op *record.Op) bool {
	seq := t.seq
	if op.Kind == record.OpDelete {
		seq = op.Prev
	}
	var g grant
	value := t.value(seq, op)
	if !patterns()[grantPattern].Match(value) || json.Unmarshal(value, &g) != nil || len(g.Roles)+len(g.Tables) == 0 {
		return false
	}
	phrase := words["revoked"]
	if op.Kind == record.OpPut {
		phrase = g.phrase()
	}
	if strings.HasPrefix(string(op.Key), "grant/oidc-claim:") {
		phrase = strings.Replace(phrase, "{1}", "the group {1}", 1)
	}
	t.add(r, phrase, g.Actor, g.Prefix, g.Expires)
	return true
}

func (g *grant) phrase() string {
	phrase := "gave {1}"
	if last := len(g.Roles) - 1; last == 0 {
		phrase += " the role " + g.Roles[0]
	} else if last > 0 {
		phrase += " the roles " + strings.Join(g.Roles[:last], ", ") + " and " + g.Roles[last]
	}
	if g.Prefix != "" {
		phrase += " under {2}"
	}
	if len(g.Tables) > 0 && len(g.Roles) > 0 {
		phrase += ", and"
	}
	if len(g.Tables) > 0 {
		phrase += " rights on tables"
	}
	if g.Expires != "" {
		phrase += ", until {3}"
	}
	return phrase
}

// A Table has the members of a table's definition (docs/format.md §19.3) that a description needs.
type Table struct {
	Name string `json:"name"`
	// Number is in the keys of its rows. A table gets a new one when all rows are replaced.
	Number uint64 `json:"table"`
	// Earlier are its earlier numbers, the oldest first.
	Earlier []uint64 `json:"earlier"`
	// Last is the greatest number of its columns and indexes, and Shape stands for all other members. It may be empty.
	Last  uint64 `json:"last"`
	Shape string `json:"shape"`
}

func (t *Table) identity() uint64 {
	if len(t.Earlier) > 0 {
		return t.Earlier[0]
	}
	return t.Number
}

// onlyReserves reports whether a record has done nothing to a table but reserve numbers for indexes.
func onlyReserves(was, now *Table) bool {
	return was.Shape != "" && was.Shape == now.Shape && was.Last < now.Last
}

type catalog struct {
	known            bool
	byName, byNumber map[string]*Table
	byIdentity       map[uint64]*Table
}

func (t *transaction) catalog(seq uint64) catalog {
	if c, loaded := t.catalogs[seq]; loaded || t.Tables == nil {
		return c
	}
	tables, known := t.Tables(seq)
	c := catalog{known, map[string]*Table{}, map[string]*Table{}, map[uint64]*Table{}}
	for _, table := range tables {
		c.byName[table.Name] = &table
		c.byNumber[strconv.FormatUint(table.Number, 10)] = &table
		c.byIdentity[table.identity()] = &table
	}
	t.catalogs[seq] = c
	return c
}

// loadsTable is where graven load notes its progress, with one row in each transaction. Any writer can use that name, so only
// one row is left out of a sentence.
const loadsTable = "graven_loads"

// addRow names the table of a row. It reports false if no table has the number, as in a large transaction that has not
// committed yet.
func (t *transaction) addRow(r *rule, op *record.Op, number string) bool {
	table := t.catalog(t.seq).byNumber[number]
	if table == nil {
		return false
	}
	if table.Name == loadsTable && op.Kind == record.OpPut && !t.hasTopic("load") {
		t.add(&rule{Topic: "load", With: "row"}, words["progress"])
		return true
	}
	phrase := spaces["named row"][0].phrase(op)
	// A rewrite stores the old rows again, as first versions under a new number.
	if op.Kind == record.OpPut && len(table.Earlier) > 0 && t.catalog(t.seq - 1).byNumber[number] == nil {
		phrase = words["refilled"]
	}
	t.add(r, phrase, table.Name)
	return true
}

// addTable says what became of the tables that had a name before the record and after it. The op alone does not tell
// a drop from a rename, or a new column from a truncation.
func (t *transaction) addTable(r *rule, op *record.Op, name string) bool {
	after, before := t.catalog(t.seq), t.catalog(t.seq-1)
	was, now := before.byName[name], after.byName[name]
	malformed := op.Kind == record.OpPut && now == nil
	if !before.known || !after.known || malformed || cmp.Or(was, now) == nil {
		return false
	}
	if was != nil && after.byIdentity[was.identity()] == nil {
		t.add(r, words["dropped"], name)
	}
	if now == nil {
		return true
	}
	old := before.byIdentity[now.identity()]
	if old == nil && name == loadsTable {
		t.add(&rule{Topic: r.Topic, With: "row"}, words["loads"])
		return true
	}
	if old == nil {
		t.add(r, words["created"], name)
		return true
	}
	if old.Name != name {
		t.add(r, words["renamed"], old.Name, name)
	}
	if old.Number != now.Number {
		t.add(r, words["renumbered"], name)
	} else if old.Name == name && !onlyReserves(old, now) {
		t.add(r, words["altered"], name)
	}
	return true
}

var sqlEscape = regexp.MustCompile(`![@-a]`)

// sqlText decodes text in a key of SQL (docs/format.md §19.1).
func sqlText(spelled string) string {
	return sqlEscape.ReplaceAllStringFunc(spelled, func(pair string) string { return string(rune(pair[1] - '@')) })
}
