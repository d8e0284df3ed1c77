// Package ruleadvice words the warnings about a new rule or grant that need a look at the vault. The command and the
// server share it. A warning never stops a change, so what cannot be read gets none.
package ruleadvice

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"unicode"

	"graven"
	"graven/internal/format/appendonly"
)

// Catalog lists the current keys with a prefix in the key space of SQL.
type Catalog func(prefix []byte) iter.Seq2[graven.Entry, error]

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

// maxProbes bounds the look-ups for one prefix.
const maxProbes = 500

// Prefix warns if no key has a prefix, but some have it in another case.
func Prefix(list func(graven.Query) iter.Seq2[graven.Entry, error], prefix string) []string {
	probes := 0
	used := func(start string) bool {
		probes++
		if probes > maxProbes {
			return false
		}
		for _, err := range list(graven.Query{Prefix: []byte(start), Limit: 1, Deleted: true}) {
			return err == nil
		}
		return false
	}
	if used(prefix) {
		return nil
	}
	other := spelling(used, "", []rune(prefix))
	if other == "" {
		return nil
	}
	return []string{fmt.Sprintf("no key begins with %.80q, but some begin with %.80q; a prefix is case-sensitive, so this does not cover them", prefix, other)}
}

// spelling extends start by the characters of rest, in any case, to a prefix that is used. It returns "" if there is none.
func spelling(used func(string) bool, start string, rest []rune) string {
	if len(rest) == 0 {
		return start
	}
	for _, r := range slices.Compact([]rune{unicode.ToLower(rest[0]), unicode.ToUpper(rest[0])}) {
		if !used(start + string(r)) {
			continue
		}
		if found := spelling(used, start+string(r), rest[1:]); found != "" {
			return found
		}
	}
	return ""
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
