// Package ruleadvice words the warnings about a new rule or grant that need a look at the vault. The command and the
// server share it. A warning never stops a change, so what cannot be read gets none.
package ruleadvice

import (
	"fmt"
	"iter"
	"strings"

	"graven/internal/engine/ledger"
	"graven/internal/format/appendonly"
	"graven/internal/format/keyprefix"
)

// Catalog lists the current keys with a prefix in the key space of SQL.
type Catalog func(prefix []byte) iter.Seq2[ledger.Entry, error]

// relations begin the keys of what a grant can name (docs/format.md §19).
var relations = []string{appendonly.TablePrefix, "/view ", "/sequence "}

// lacks reports whether no relation has a name, or with partial, a name that begins so.
func (list Catalog) lacks(name string, partial bool) bool {
	for _, kind := range relations {
		key := appendonly.NameKey(kind, name)
		if partial {
			key = key[:len(key)-1] // its last byte ends the name
		}
		for range list(key) {
			return false
		}
	}
	return true
}

// Table warns if a table does not exist.
func (list Catalog) Table(name string) []string {
	if !list.lacks(name, false) {
		return nil
	}
	return []string{fmt.Sprintf("table %.80q does not exist yet, so this covers nothing until it is created; check its spelling", name)}
}

// GrantedTable is [Catalog.Table] for a name in a grant, which may also be * or SCHEMA.*.
func (list Catalog) GrantedTable(name string) []string {
	switch schema, isSchema := strings.CutSuffix(name, ".*"); {
	case name == "*", name == "public.*":
	case !isSchema:
		return list.Table(name)
	case list.lacks(schema+".", true):
		return []string{fmt.Sprintf("schema %.80q has no tables yet, so this covers nothing until one is created; check its spelling", schema)}
	}
	return nil
}

// Keys adapts the listing of a view.
func Keys(list func(ledger.Query) iter.Seq2[ledger.Entry, error]) keyprefix.Keys {
	return func(prefix, from string) (string, error) {
		for e, err := range list(ledger.Query{Prefix: []byte(prefix), From: []byte(from), Limit: 1, Deleted: true}) {
			return string(e.Key), err
		}
		return "", nil
	}
}

// Prefix warns if no key has the prefix of a grant, but some have it in another case.
func Prefix(list func(ledger.Query) iter.Seq2[ledger.Entry, error], prefix string) []string {
	other, _ := keyprefix.OtherCase(prefix, Keys(list))
	if other == "" {
		return nil
	}
	return []string{fmt.Sprintf("no key begins with %.80q, but some begin with %.80q; a prefix is case-sensitive, so this does not cover them", prefix, other)}
}

// Replaced is the warning for a second grant to a credential. The arguments describe the first.
func Replaced(seq uint64, actor string, roles []string, prefix string) string {
	rights := "rights on tables"
	if len(roles) > 0 {
		rights = strings.Join(roles, ",")
	}
	if prefix != "" {
		rights += fmt.Sprintf(" under %.80q", prefix)
	}
	return fmt.Sprintf("this replaces the grant of record %d (%.80q: %s); an identity has one grant, so the rights are not added up", seq, actor, rights)
}
