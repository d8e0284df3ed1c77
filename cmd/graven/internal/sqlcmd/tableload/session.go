package tableload

import (
	"context"
	"errors"
	"strings"

	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
)

func (l *Load) prepare(text string) (*sql.Prepared, error) {
	list, err := sql.Parse(text)
	if err != nil {
		return nil, err
	}
	if len(list) != 1 {
		return nil, sqlstate.New(sqlstate.Syntax, "%q is not one statement", text)
	}
	return l.session.Prepare(list[0], nil)
}

// query runs a statement, and passes its rows to give.
func (l *Load) query(ctx context.Context, give func(row []any), text string, args ...any) error {
	p, err := l.prepare(text)
	if err != nil {
		return err
	}
	_, err = p.Run(ctx, args, func(row []any) error { give(row); return nil })
	return errors.Join(err, p.Close())
}

// Writer runs the statements that change tables, in one session. After an error of [Load.Run], that session may be
// in a transaction, which closing it rolls back.
type Writer interface {
	Exec(ctx context.Context, text string, args ...any) (tag string, err error)
	// Copy runs a COPY FROM with these rows. line and column are those of [sql.CopyIn.Failed].
	Copy(ctx context.Context, statement string, rows []sql.CopyRow) (line int, column string, err error)
}

// sessionWriter is the [Writer] of the load's own session.
type sessionWriter struct{ *Load }

func (w sessionWriter) Exec(ctx context.Context, text string, args ...any) (string, error) {
	p, err := w.prepare(text)
	if err != nil {
		return "", err
	}
	tag, err := p.Run(ctx, args, func([]any) error { return nil })
	return tag, errors.Join(err, p.Close())
}

func (w sessionWriter) Copy(ctx context.Context, statement string, rows []sql.CopyRow) (line int, column string, err error) {
	list, err := sql.Parse(statement)
	if err != nil {
		return 0, "", err
	}
	in, err := w.session.CopyIn(list[0].Statement.(*syntax.Copy))
	if err != nil {
		return 0, "", err
	}
	_, err = in.Run(ctx, rows)
	line, column = in.Failed()
	return line, column, errors.Join(err, in.Close())
}

func (l *Load) exec(ctx context.Context, text string, args ...any) error {
	_, err := l.opts.Writer.Exec(ctx, text, args...)
	return err
}

// resultOf returns the columns that a query would have.
func (l *Load) resultOf(text string) ([]sql.Column, error) {
	p, err := l.prepare(text)
	if err != nil {
		return nil, err
	}
	return p.Columns(), p.Close()
}

// quote writes a name for SQL, in quotes unless it certainly needs none.
func quote(name string) string {
	if name != "" && name[0] > '9' && strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789_") == "" && !syntax.Reserved(name) {
		return name
	}
	return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
}

// Table is the table's name as it is written in SQL.
func (l *Load) Table() string {
	if l.table.Schema == "" || l.table.Schema == "public" {
		return quote(l.table.Name)
	}
	return quote(l.table.Schema) + "." + quote(l.table.Name)
}
