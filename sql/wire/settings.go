package wire

import (
	"graven/sql/sqlstate"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"
)

// configure takes the settings that a client begins with. Those that programs send by habit count as far as they can.
func (c *conn) configure(given map[string]string) error {
	for name, value := range given {
		if name != "user" && name != "database" && name != "options" && name != "replication" {
			_ = c.session.Configure(name, value)
		}
	}
	words := strings.Fields(given["options"])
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
	return nil
}

// reportSettings sends the settings that clients track.
func (c *conn) reportSettings() {
	for _, name := range []string{"server_version", "server_encoding", "client_encoding", "DateStyle", "IntervalStyle", "TimeZone", "integer_datetimes", "standard_conforming_strings", "is_superuser"} {
		c.out.Send(&pgproto3.ParameterStatus{Name: name, Value: c.session.Setting(lower(name))})
	}
}
