package wire

import (
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"graven/internal/sql/sqlstate"
)

// configure applies the settings of a startup packet. As in PostgreSQL, those in "options" come first, and one that
// cannot be applied ends the login.
func (c *conn) configure(given map[string]string) error {
	words := splitOptions(given["options"])
	for i := 0; i < len(words); i++ {
		word := strings.TrimPrefix(strings.TrimPrefix(words[i], "-c"), "--")
		if word == "" && i+1 < len(words) {
			i++
			word = words[i]
		}
		name, value, ok := strings.Cut(word, "=")
		if !ok {
			return sqlstate.New(sqlstate.Syntax, "options %.200q: expected -c name=value", given["options"])
		}
		if err := c.session.Configure(strings.ReplaceAll(name, "-", "_"), value); err != nil {
			return err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		switch {
		case name == "user", name == "database", name == "options", strings.HasPrefix(name, "_pq_."):
		case name == "replication":
			if !slices.Contains([]string{"false", "off", "no", "0"}, lower(given[name])) {
				return sqlstate.New(sqlstate.FeatureNotSupported, "replication connections are not supported; connect without the replication parameter")
			}
		default:
			if err := c.session.Configure(name, given[name]); err != nil {
				return err
			}
		}
	}
	return nil
}

// splitOptions cuts the "options" parameter at white space. A backslash escapes the next character.
func splitOptions(text string) (words []string) {
	var word []byte
	for i := 0; i <= len(text); i++ {
		if i == len(text) || strings.IndexByte(" \t\n\r\v\f", text[i]) >= 0 {
			if word != nil {
				words, word = append(words, string(word)), nil
			}
			continue
		}
		if text[i] == '\\' && i+1 < len(text) {
			i++
		}
		word = append(word, text[i])
	}
	return words
}

// changingSettings are the settings that clients track and that a session can change.
var changingSettings = [...]struct{ name, key string }{
	{"application_name", "application_name"},
	{"client_encoding", "client_encoding"},
	{"DateStyle", "datestyle"},
	{"default_transaction_read_only", "default_transaction_read_only"},
	{"IntervalStyle", "intervalstyle"},
	{"TimeZone", "timezone"},
}

// reportSettings sends the settings that clients track, at login.
func (c *conn) reportSettings() {
	for _, name := range []string{"server_version", "server_encoding", "integer_datetimes", "standard_conforming_strings", "is_superuser"} {
		c.out.Send(&pgproto3.ParameterStatus{Name: name, Value: c.session.Setting(name)})
	}
	for _, s := range changingSettings {
		c.out.Send(&pgproto3.ParameterStatus{Name: s.name, Value: c.session.Setting(s.key)})
	}
}

// reported holds the values of changingSettings that the client has been sent.
type reported struct {
	started bool
	values  [len(changingSettings)]string
}

// sendChanges sends the settings that have changed, whether by SET or by a rollback. It runs before each
// ReadyForQuery. Before the first one, reportSettings has just sent them all.
func (r *reported) sendChanges(c *conn) {
	for i, s := range changingSettings {
		value := c.session.Setting(s.key)
		if r.started && value != r.values[i] {
			c.out.Send(&pgproto3.ParameterStatus{Name: s.name, Value: value})
		}
		r.values[i] = value
	}
	r.started = true
}
