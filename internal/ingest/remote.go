package ingest

import (
	"context"
	"strings"

	"graven/internal/sql"
)

// Server is a vault on a server. If that cannot be reached, the error of its functions is [base.ErrBusy].
type Server struct {
	// Proven is what queries read. They run in this process.
	Proven sql.Ledger
	// Read brings Proven up to date, and calls query.
	Read func(ctx context.Context, query func() error) error
	// Send runs statements as one transaction. A refusal by SQL is a [*graven/internal/sql/sqlstate.Error].
	Send func(ctx context.Context, script string) (warnings []string, err error)
}

// Remote returns the tables of a vault on a server.
func Remote(server Server, vault string) (*DB, error) {
	s, err := openSession(server.Proven, sql.Options{Name: vault, ReadOnly: true}, "")
	return &DB{session: s, server: &server}, err
}

// script writes a transaction as one text. The server prepares each statement anew, so consecutive inserts of the same
// form become one statement.
func script(tx Transaction) string {
	var b strings.Builder
	for i, st := range tx {
		text := st.SQL
		if row, is := insertedRow(text); is && i > 0 && tx[i-1].SQL == text {
			b.WriteString(", ")
			text = row
		} else if i > 0 {
			b.WriteString(";\n")
		}
		// The answer comes after the commit, too late to look at a count.
		if st.One && st.From != "" {
			text = "SELECT 1 / count(*) FROM " + st.From + "; " + text
		} else if st.One {
			text = "WITH graven_changed AS (" + text + " RETURNING 1) SELECT 1 / count(*) FROM graven_changed"
		}
		inline(&b, text, st.Args)
	}
	return b.String()
}

// insertedRow returns the row of an INSERT that ends with one row of parameters.
func insertedRow(text string) (row string, is bool) {
	const values = " VALUES "
	at := strings.LastIndex(text, values)
	if at < 0 || !strings.HasPrefix(text, "INSERT ") {
		return "", false
	}
	row = text[at+len(values):]
	return row, strings.Trim(row, "$0123456789, ()") == ""
}

// inline writes a statement with literals in place of its parameters. In JSON, the form of a parameter would depend on its type.
func inline(b *strings.Builder, text string, args []*string) {
	var quote byte
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == quote:
			quote = 0
		case quote != 0:
		case c == '\'' || c == '"':
			quote = c
		case c == '$':
			n, end := 0, i+1
			for ; end < len(text) && '0' <= text[end] && text[end] <= '9'; end++ {
				n = n*10 + int(text[end]-'0')
			}
			if 1 <= n && n <= len(args) {
				b.WriteString(Literal(args[n-1]))
				i = end - 1
				continue
			}
		}
		b.WriteByte(text[i])
	}
}
