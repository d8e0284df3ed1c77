package sqlview

import (
	"errors"

	"connectrpc.com/connect"

	"graven/internal/sql/sqlstate"
)

// QueryUnverified is how package sql asks about sessions, rights and the vault's size, which no proof covers.
func (l *Ledger) QueryUnverified(query string) ([][]*string, error) {
	rows, err := l.Client.QueryUnverified(l.Context, query)
	if refusal, is := errors.AsType[*connect.Error](err); is && refusal.Meta().Get("Sqlstate") != "" {
		return nil, sqlstate.New(refusal.Meta().Get("Sqlstate"), "%s", refusal.Message())
	}
	return rows, err
}
