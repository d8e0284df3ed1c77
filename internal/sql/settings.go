package sql

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// defaults are the settings that clients ask for or set. Most mean nothing here: they tell PostgreSQL how to plan, how
// much memory to take, and what to write into its own log. As there, the first value says what a setting takes: on or
// off, a size, or a number.
var defaults = map[string]string{
	"application_name": "", "bytea_output": "hex", "client_encoding": "UTF8", "client_min_messages": "notice", "datestyle": defaultDateStyle,
	"default_transaction_isolation": "serializable", "default_transaction_read_only": "off", "extra_float_digits": "1", "graven.as_of": "", "graven.copy_in_parts": "off", DryRunSetting: "off", listHistory: "on",
	"integer_datetimes": "on", "intervalstyle": "postgres", "is_superuser": "off", "lc_collate": "C", "lc_ctype": "C", "max_identifier_length": "63", "max_index_keys": "32",
	"row_security": "on", "search_path": `"$user", public`, "server_encoding": "UTF8", "server_version": version, "server_version_num": "150000",
	"standard_conforming_strings": "on", "statement_timeout": "0", "lock_timeout": "0", "idle_in_transaction_session_timeout": "0", "idle_session_timeout": "0",
	"timezone": "UTC", "transaction_isolation": "serializable", "transaction_read_only": "off", "xmloption": "content", "synchronous_commit": "on",
	"jit": "off", "check_function_bodies": "on", "default_tablespace": "", "default_table_access_method": "heap", "session_authorization": "", "lc_monetary": "C", "lc_messages": "C",
	"lc_numeric": "C", "lc_time": "C", "password_encryption": "scram-sha-256", "synchronize_seqscans": "on", "quote_all_identifiers": "off", "transform_null_equals": "off",
	"session_replication_role": "origin", "array_nulls": "on", "backslash_quote": "safe_encoding", "escape_string_warning": "on", "exit_on_error": "off", "in_hot_standby": "off",
	"default_transaction_deferrable": "off", "transaction_deferrable": "off", "default_toast_compression": "pglz", "temp_tablespaces": "", "event_source": "PostgreSQL",
	"work_mem": "4MB", "maintenance_work_mem": "64MB", "logical_decoding_work_mem": "64MB", "temp_buffers": "8MB", "effective_cache_size": "4GB", "hash_mem_multiplier": "2", "effective_io_concurrency": "1",
	"maintenance_io_concurrency": "10", "seq_page_cost": "1", "random_page_cost": "4", "cpu_tuple_cost": "0.01", "cpu_index_tuple_cost": "0.005", "cpu_operator_cost": "0.0025",
	"parallel_setup_cost": "1000", "parallel_tuple_cost": "0.1", "max_parallel_workers": "8", "max_parallel_workers_per_gather": "2", "max_parallel_maintenance_workers": "2",
	"min_parallel_table_scan_size": "8MB", "min_parallel_index_scan_size": "512kB", "cursor_tuple_fraction": "0.1", "default_statistics_target": "100", "constraint_exclusion": "partition",
	"from_collapse_limit": "8", "join_collapse_limit": "8", "plan_cache_mode": "auto", "geqo": "on", "geqo_threshold": "12", "vacuum_cost_delay": "0", "vacuum_cost_limit": "200",
	"enable_seqscan": "on", "enable_indexscan": "on", "enable_indexonlyscan": "on", "enable_bitmapscan": "on", "enable_tidscan": "on", "enable_sort": "on", "enable_incremental_sort": "on",
	"enable_hashagg": "on", "enable_hashjoin": "on", "enable_mergejoin": "on", "enable_nestloop": "on", "enable_material": "on", "enable_memoize": "on", "enable_gathermerge": "on",
	"enable_parallel_append": "on", "enable_parallel_hash": "on", "enable_partition_pruning": "on", "enable_partitionwise_join": "off", "enable_partitionwise_aggregate": "off",
	"debug_print_plan": "off", "log_statement": "none", "log_duration": "off", "log_min_duration_statement": "-1", "log_min_messages": "warning", "track_activities": "on", "track_counts": "off",
	"default_with_oids": "off", "role": "none", "timezone_abbreviations": "Default", "xmlbinary": "base64", "default_text_search_config": "pg_catalog.english", "restrict_nonsystem_relation_kind": "",
	"force_parallel_mode": "off", "parallel_leader_participation": "on", "enable_async_append": "on", "jit_above_cost": "100000", "jit_inline_above_cost": "500000", "jit_optimize_above_cost": "500000",
	"log_error_verbosity": "default", "log_min_error_statement": "error", "log_lock_waits": "off", "track_io_timing": "off", "deadlock_timeout": "1s", "client_connection_check_interval": "0",
	"tcp_keepalives_count": "0", "tcp_keepalives_idle": "0", "tcp_keepalives_interval": "0", "tcp_user_timeout": "0",
}

// version is what clients are told.
const version = "15.0 (Graven)"

// toldSettings can only be read.
var toldSettings = strings.Fields("server_version server_version_num server_encoding integer_datetimes max_identifier_length max_index_keys lc_collate lc_ctype in_hot_standby is_superuser event_source graven.position graven.record")

// configured is what SET has said. Its maps are never changed, only replaced: so a transaction that is undone finds
// those of its beginning again.
type configured struct {
	settings map[string]string
	lasting  map[string]string // settings without those of SET LOCAL: they hold when the transaction has ended
}

// put gives a setting a value.
func (c *configured) put(name, value string, local bool) {
	with := func(m map[string]string) map[string]string {
		m = maps.Clone(m)
		m[name] = value
		return m
	}
	if c.settings = with(c.settings); !local {
		c.lasting = with(c.lasting)
	}
}

// setting finds one; false: there is none of that name.
func (s *Session) setting(name string) (string, bool) {
	if v, ok := s.transactionSetting(name); ok {
		return v, true
	}
	v, ok := s.settings[name]
	switch name {
	case "session_authorization":
		v = s.actor
	case "lc_ctype":
		v = s.locale()
	}
	return v, ok
}

// set is SET, and RESET.
func (s *Session) set(st *syntax.Set) error {
	if done, err := s.setTransaction(st); done {
		return err
	}
	_, ok := s.settings[st.Name]
	value := st.Value
	switch {
	case st.Name == "all" && st.Default:
		for name := range s.settings {
			if !slices.Contains(toldSettings, name) {
				s.put(name, s.first.settings[name], false)
			}
		}
		return nil
	case slices.Contains(toldSettings, st.Name):
		e := sqlstate.New("55P02", "parameter %q cannot be changed", st.Name)
		if st.Name == "lc_ctype" {
			e.Hint = "Choose it for the whole vault, with ALTER DATABASE name SET lc_ctype = 'C.UTF-8'."
		}
		return e
	case !ok && (!strings.Contains(st.Name, ".") || strings.HasPrefix(st.Name, "graven.") && !slices.Contains(gravenSettings, st.Name)):
		return sqlstate.New(sqlstate.UndefinedObject, "unrecognized configuration parameter %q", st.Name)
	case st.Default:
		value = s.first.settings[st.Name]
	case st.Name == "search_path":
		if _, err := tables.ParsePath(value, s.actor); err != nil {
			return err
		}
	case st.Name == "graven.as_of" && value != "":
		if s.txn != nil {
			return sqlstate.New(sqlstate.ActiveTransaction, "graven.as_of cannot be set in a transaction")
		}
		if _, err := s.then(value); err != nil {
			return err
		}
	}
	if !st.Default {
		var err error
		if value, err = s.checkedValue(st.Name, value); err != nil {
			return err
		}
	}
	if st.Name == "transaction_read_only" {
		return s.access(map[string]string{"on": "read only", "off": "read write"}[value])
	}
	if len(value) > 64<<10 || !ok && len(s.settings) > 1000 {
		return sqlstate.New(sqlstate.LimitExceeded, "parameter %.80q: a session can have at most 1,000 parameters, of at most 64 KiB each", st.Name)
	}
	if t := s.txn; t != nil && len(t.savepoints) > 0 {
		if t.kept += 160*len(s.settings) + len(value); t.kept > tables.MaxWrites {
			return sqlstate.New(sqlstate.LimitExceeded, "the transaction changes too many settings after savepoints")
		}
	}
	s.put(st.Name, value, st.Local || st.Name == "transaction_isolation")
	return nil
}

// Units of sizes in kB, and of times in milliseconds.
var (
	amounts = []unit{{"TB", 1 << 30}, {"GB", 1 << 20}, {"MB", 1 << 10}, {"kB", 1}}
	spans   = []unit{{"d", 86_400_000}, {"h", 3_600_000}, {"min", 60_000}, {"s", 1000}, {"ms", 1}}
)

type unit struct {
	name string
	of   int64
}

// settled writes a value as SHOW tells it.
func settled(name, value string) (string, error) {
	wrong := sqlstate.New(sqlstate.InvalidParameter, "invalid value for parameter %q: %.100q", name, value)
	first := defaults[name]
	units := amounts
	switch _, number := strconv.ParseFloat(first, 64); {
	case first == "on" || first == "off":
		v, err := types.Parse(types.Of(types.Bool), value)
		if err != nil {
			return "", sqlstate.New(sqlstate.InvalidParameter, "parameter %q requires a Boolean value", name)
		}
		return map[bool]string{true: "on", false: "off"}[v.(bool)], nil
	case strings.HasSuffix(name, "_timeout"):
		units = spans
	case number == nil && name != "log_min_duration_statement" && name != "vacuum_cost_delay":
		f, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
		if err != nil {
			return "", wrong
		}
		return types.FormatFloat(f), nil
	case !strings.HasSuffix(first, "kB") && !strings.HasSuffix(first, "MB") && !strings.HasSuffix(first, "GB"):
		return value, nil
	}
	digits := strings.TrimSpace(value)
	at := strings.IndexFunc(digits, func(r rune) bool { return (r < '0' || r > '9') && r != '.' })
	by := int64(1)
	if at > 0 {
		i := slices.IndexFunc(units, func(u unit) bool { return u.name == strings.TrimSpace(digits[at:]) })
		if i < 0 {
			return "", wrong
		}
		digits, by = digits[:at], units[i].of
	}
	f, err := strconv.ParseFloat(digits, 64)
	if err != nil {
		return "", wrong
	}
	n := int64(math.RoundToEven(min(f, 1e15) * float64(by)))
	if n > math.MaxInt32 || n < 0 {
		return "", sqlstate.New(sqlstate.InvalidParameter, "%s is outside the valid range for parameter %q", value, name)
	}
	for _, u := range units {
		if n > 0 && n%u.of == 0 {
			return fmt.Sprint(n/u.of, u.name), nil
		}
	}
	return "0", nil
}

// Timeout is how long a statement may run; 0: as long as it likes.
func (s *Session) Timeout() time.Duration { return s.span("statement_timeout") }

// IdleLimit returns how long the session may now wait for its client's next statement, and the error that ends the
// connection after that time. The limit is 0 if there is none.
func (s *Session) IdleLimit() (time.Duration, error) {
	name, code, what := "idle_session_timeout", "57P05", "idle-session"
	if s.txn != nil {
		name, code, what = "idle_in_transaction_session_timeout", "25P03", "idle-in-transaction"
	}
	if s.settings[name] == "0" {
		return 0, nil
	}
	return s.span(name), sqlstate.New(code, "terminating connection due to %s timeout", what)
}

// span is a setting that is a time; 0: there is no bound.
func (s *Session) span(name string) time.Duration {
	for _, u := range spans {
		if n, err := strconv.ParseInt(strings.TrimSuffix(s.settings[name], u.name), 10, 64); err == nil {
			return time.Duration(n*u.of) * time.Millisecond
		}
	}
	return 0
}

// Configure gives a setting the value that the session begins with: RESET comes back to it.
func (s *Session) Configure(name, value string) error {
	err := s.set(&syntax.Set{Name: strings.ToLower(name), Value: value})
	s.settings = s.lasting
	s.first = s.configured
	return err
}

// showAll tells all settings.
func (s *Session) showAll(give func(row []any) error) error {
	for _, name := range slices.Sorted(maps.Keys(s.settings)) {
		value, _ := s.setting(name)
		if err := give([]any{name, value, ""}); err != nil {
			return err
		}
	}
	return nil
}
