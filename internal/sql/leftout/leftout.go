// Package leftout has the hints for the features of PostgreSQL that Graven leaves out on purpose: stored code and text
// search. An application that needs them stays on PostgreSQL, and the ingest records its changes.
package leftout

import (
	"strings"

	"graven/internal/format/notice"
)

const useIngest = "keep it on PostgreSQL and record its changes with `graven ingest postgres://USER@HOST/DATABASE --publication NAME`; see `graven manual ingest`."

const (
	// StoredCodeHint is for triggers, rules, functions and procedures.
	StoredCodeHint = "Graven runs no stored code. Every change is recorded without a trigger: see graven.TABLE_history. " +
		"If an application needs stored code, " + useIngest
	// TextSearchHint is for the objects, types, functions and operators of text search.
	TextSearchHint = "Graven has no text search, but it has ILIKE and regular expressions. If an application needs text search, " + useIngest
)

// IsTextSearch reports whether text search in PostgreSQL has a type, a function or an extension with a name.
func IsTextSearch(name string) bool {
	switch name {
	case "tsvector", "tsquery", "regconfig", "regdictionary",
		"to_tsvector", "array_to_tsvector", "json_to_tsvector", "jsonb_to_tsvector", "tsvector_to_array",
		"to_tsquery", "plainto_tsquery", "phraseto_tsquery", "websearch_to_tsquery", "tsquery_phrase",
		"ts_debug", "ts_delete", "ts_filter", "ts_headline", "ts_lexize", "ts_parse", "ts_rank", "ts_rank_cd", "ts_rewrite", "ts_stat", "ts_token_type",
		"get_current_ts_config", "numnode", "querytree", "setweight", "strip",
		"unaccent", "dict_int", "dict_xsyn":
		return true
	}
	return false
}

// IsLanguage reports whether an extension is one of PostgreSQL's other languages for stored code.
func IsLanguage(extension string) bool {
	name := strings.TrimSuffix(extension, "u") // the untrusted variant
	return name == "plperl" || name == "plpython3" || name == "pltcl"
}

// DatabaseHint is for CREATE, ALTER and DROP DATABASE.
var DatabaseHint = notice.Sprintf("Each vault is a database. Create one with `%s`.", notice.Run("graven vault create NAME"))
