package tables

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// parameter describes the values of one of PostgreSQL's storage parameters. Without bounds it is a Boolean.
type parameter struct {
	min, max float64
	words    string // other values that it takes
}

// storageParameters are by index method; those of tables have the key "table". They tune PostgreSQL's files and
// never change an answer, so they are checked and recorded, and have no effect.
var storageParameters = map[string]map[string]parameter{
	"table": {
		"fillfactor": {min: 10, max: 100}, "toast_tuple_target": {min: 128, max: 8160}, "parallel_workers": {max: 1024},
		"autovacuum_enabled": {}, "vacuum_index_cleanup": {words: "auto"}, "vacuum_truncate": {}, "user_catalog_table": {},
		"autovacuum_vacuum_threshold": {max: math.MaxInt32}, "autovacuum_vacuum_scale_factor": {max: 100},
		"autovacuum_vacuum_insert_threshold": {min: -1, max: math.MaxInt32}, "autovacuum_vacuum_insert_scale_factor": {max: 100},
		"autovacuum_analyze_threshold": {max: math.MaxInt32}, "autovacuum_analyze_scale_factor": {max: 100},
		"autovacuum_vacuum_cost_delay": {max: 100}, "autovacuum_vacuum_cost_limit": {min: 1, max: 10000},
		"autovacuum_freeze_min_age": {max: 1e9}, "autovacuum_freeze_max_age": {min: 1e5, max: 2e9}, "autovacuum_freeze_table_age": {max: 2e9},
		"autovacuum_multixact_freeze_min_age": {max: 1e9}, "autovacuum_multixact_freeze_max_age": {min: 1e4, max: 2e9},
		"autovacuum_multixact_freeze_table_age": {max: 2e9}, "log_autovacuum_min_duration": {min: -1, max: math.MaxInt32},
	},
	"btree":  {"fillfactor": {min: 10, max: 100}, "deduplicate_items": {}},
	"hash":   {"fillfactor": {min: 10, max: 100}},
	"gin":    {"fastupdate": {}, "gin_pending_list_limit": {min: 64, max: math.MaxInt32}},
	"gist":   {"fillfactor": {min: 10, max: 100}, "buffering": {words: "auto"}},
	"spgist": {"fillfactor": {min: 10, max: 100}},
	"brin":   {"pages_per_range": {min: 1, max: 131072}, "autosummarize": {}},
}

// IsMethod reports whether PostgreSQL has an index method of that name.
func IsMethod(name string) bool { return name != "table" && storageParameters[name] != nil }

// SetOptions returns the storage parameters old with others set. of is "table" or an index method.
func SetOptions(old []string, of string, given []syntax.Option) ([]string, error) {
	list := ResetOptions(old, given)
	for i, o := range given {
		if slices.ContainsFunc(given[:i], func(earlier syntax.Option) bool { return earlier.Name == o.Name }) {
			return nil, sqlstate.New(sqlstate.InvalidParameter, "parameter %q specified more than once", o.Name)
		}
		name := o.Name
		if of == "table" {
			name = strings.TrimPrefix(name, "toast.")
		}
		p, known := storageParameters[of][name]
		if !known {
			return nil, sqlstate.New(sqlstate.InvalidParameter, "unrecognized parameter %q", o.Name)
		}
		if !p.takes(o.Value) {
			return nil, sqlstate.New(sqlstate.InvalidParameter, "invalid value for option %q: %.100s", o.Name, o.Value)
		}
		list = append(list, o.Name+"="+o.Value)
	}
	return list, nil
}

// ResetOptions returns the storage parameters old without those that are named.
func ResetOptions(old []string, named []syntax.Option) []string {
	return slices.DeleteFunc(slices.Clone(old), func(option string) bool {
		return slices.ContainsFunc(named, func(o syntax.Option) bool { return strings.HasPrefix(option, o.Name+"=") })
	})
}

func (p parameter) takes(value string) bool {
	if p.max == 0 {
		_, err := types.Parse(types.Of(types.Bool), value)
		return err == nil || p.words != "" && strings.EqualFold(value, p.words)
	}
	n, err := strconv.ParseFloat(value, 64)
	return err == nil && p.min <= n && n <= p.max
}
