package sql

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"graven/internal/format/record"
	"graven/internal/sql/datetime"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

const defaultDateStyle = "ISO, MDY"

const logLevels = "debug5 debug4 debug3 debug2 debug1 log info notice warning error"

// settingChoices are the values of the settings that take one of several words.
var settingChoices = map[string]string{
	"backslash_quote": "safe_encoding on off", "bytea_output": "escape hex", "client_min_messages": logLevels, "constraint_exclusion": "partition on off",
	"default_toast_compression": "pglz lz4", "force_parallel_mode": "off on regress", "intervalstyle": strings.Join(datetime.IntervalFormats, " "),
	"log_error_verbosity": "terse default verbose", "log_min_error_statement": logLevels + " fatal panic", "log_min_messages": logLevels + " fatal panic",
	"log_statement": "none ddl mod all", "password_encryption": "md5 scram-sha-256", "plan_cache_mode": "auto force_generic_plan force_custom_plan",
	"session_replication_role": "origin replica local", "synchronous_commit": "local remote_write remote_apply on off",
	"xmlbinary": "base64 hex", "xmloption": "content document",
}

// supportedValues are the only values that some settings can have here. Other valid values would change answers in
// PostgreSQL and are refused.
var supportedValues = map[string][]string{
	"array_nulls": {"on"}, "backslash_quote": {"safe_encoding", "on"}, "client_encoding": {"UTF8", "SQL_ASCII"}, "default_table_access_method": {"heap"},
	"default_tablespace": {"", "pg_default"}, "default_with_oids": {"off"}, "exit_on_error": {"off"}, "quote_all_identifiers": {"off"}, "role": {"none"},
	"session_replication_role": {"origin", "local"}, "standard_conforming_strings": {"on"}, "temp_tablespaces": {"", "pg_default"},
	"timezone_abbreviations": {"Default"}, "transform_null_equals": {"off"},
	"lc_messages": {"C", "POSIX", "C.UTF-8", "C.utf8", "en_US.UTF-8", "en_US.utf8", ""}, "lc_monetary": cLocales, "lc_numeric": cLocales, "lc_time": cLocales,
}

var cLocales = []string{"C", "POSIX", "C.UTF-8", "C.utf8", ""}

// gravenSettings are the names with the prefix "graven." that have no default.
var gravenSettings = []string{"graven.purpose", "graven.case", "graven.single_record", ReasonSetting, ClaimedActorSetting}

func invalidSetting(name, value string) *sqlstate.Error {
	return sqlstate.New(sqlstate.InvalidParameter, "invalid value for parameter %q: %.100q", name, value)
}

// checkedValue checks the value of a setting, and returns it as SHOW prints it.
func (s *Session) checkedValue(name, value string) (_ string, err error) {
	switch name {
	case ReasonSetting:
		if err := record.CheckReason(value); err != nil && value != "" {
			return "", sqlstate.New(sqlstate.InvalidParameter, "invalid value for parameter %q: %v", name, err)
		}
	case ClaimedActorSetting:
		if err := record.CheckAuthorship(value, ""); err != nil {
			return "", sqlstate.New(sqlstate.InvalidParameter, "invalid value for parameter %q: %v", name, err)
		}
	case "timezone":
		return timeZoneValue(value)
	case "datestyle":
		now, _ := datetime.Style{}.WithDateStyle(s.settings[name], datetime.Style{})
		initial, _ := datetime.Style{}.WithDateStyle(s.first.settings[name], datetime.Style{})
		style, ok := now.WithDateStyle(value, initial)
		if !ok {
			return "", invalidSetting("DateStyle", value)
		}
		return style.DateStyle(), nil
	case "extra_float_digits":
		f, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
		if f = math.RoundToEven(f); err != nil || !(f >= -15 && f <= 3) {
			return "", sqlstate.New(sqlstate.InvalidParameter, "parameter %q requires an integer from -15 to 3, not %.100q", name, value)
		}
		return strconv.Itoa(int(f)), nil
	case "application_name": // as in PostgreSQL, it is printable ASCII and no longer than a name
		text := []byte(value[:min(len(value), 63)])
		for i, c := range text {
			if c < ' ' || c > '~' {
				text[i] = '?'
			}
		}
		return string(text), nil
	case "session_authorization", "role":
		if value == s.actor {
			return value, nil
		}
		if name != "role" || value != "none" {
			return "", sqlstate.New(sqlstate.FeatureNotSupported, "changing the user of a session is not supported; connect as %.100q instead", value)
		}
	case "client_encoding":
		if value, err = encodingValue(value); err != nil {
			return "", err
		}
	}
	if choices := strings.Fields(settingChoices[name]); len(choices) > 0 {
		value, err = choiceValue(name, value, choices)
	} else {
		value, err = settled(name, value)
	}
	if only := supportedValues[name]; err == nil && only != nil && !slices.Contains(only, value) {
		err = sqlstate.New(sqlstate.FeatureNotSupported, "the value %.100q is not supported for parameter %q; use %q", value, name, only[0])
	}
	return value, err
}

func choiceValue(name, value string, choices []string) (string, error) {
	word := strings.ToLower(value)
	if same := map[string]string{"true": "on", "yes": "on", "1": "on", "false": "off", "no": "off", "0": "off", "debug": "debug2"}[word]; same != "" {
		word = same
	}
	if !slices.Contains(choices, word) {
		err := invalidSetting(name, value)
		err.Hint = "Available values: " + strings.Join(choices, ", ") + "."
		return "", err
	}
	return word, nil
}

// encodingValue finds an encoding by its name, in which only letters and digits count. With SQL_ASCII, PostgreSQL
// converts nothing, so the client still sends and receives UTF-8.
func encodingValue(value string) (string, error) {
	name := strings.Map(func(r rune) rune {
		if r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' {
			return r
		}
		return -1
	}, strings.ToUpper(value))
	switch name {
	case "UTF8", "UNICODE":
		return "UTF8", nil
	case "SQLASCII":
		return "SQL_ASCII", nil
	}
	for _, family := range strings.Fields("LATIN WIN ISO8859 EUC KOI8 SJIS SHIFTJIS MSKANJI BIG5 GBK GB18030 UHC JOHAB MULEINTERNAL ALT ABC TCVN VSCII") {
		if strings.HasPrefix(name, family) {
			return value, nil
		}
	}
	return "", invalidSetting("client_encoding", value)
}

// timeZoneValue reads the name of a zone, a number of hours east of Greenwich, or INTERVAL '…'.
func timeZoneValue(value string) (string, error) {
	hours, err := strconv.ParseFloat(strings.TrimLeft(value, " "), 64)
	seconds := hours * 3600
	if rest, isInterval := strings.CutPrefix(strings.ToLower(value), "interval"); isInterval {
		text, quoted := strings.CutPrefix(strings.TrimSpace(rest), "'")
		text, closed := strings.CutSuffix(text, "'")
		if !quoted || !closed {
			return "", invalidSetting("TimeZone", value)
		}
		v, err := datetime.Style{}.Parse(types.Of(types.IntervalKind), text)
		if err != nil {
			return "", err
		}
		i := v.(types.Interval)
		if i.Months != 0 || i.Days != 0 {
			return "", invalidSetting("TimeZone", value)
		}
		seconds = float64(i.Micros / datetime.Second)
	} else if err != nil {
		z, ok := datetime.LoadZone(value)
		if offset, _ := z.At(0); !ok || offset%datetime.Minute != 0 {
			return "", invalidSetting("TimeZone", value)
		}
		return z.Name(), nil
	}
	if !(math.Abs(seconds) < 168*3600) {
		return "", invalidSetting("TimeZone", value)
	}
	return datetime.FixedZone(int64(seconds)).Name(), nil
}
