package wire

import (
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"graven/internal/sql/sqlstate"
)

// TestFetchCount lets psql ask for rows a few at a time.
func TestFetchCount(t *testing.T) {
	out := shows(t, listen(t), "\\set FETCH_COUNT 10\nSELECT i FROM generate_series(1, 25) AS g(i);\nSELECT 1 / 0;\nBEGIN;\nSELECT 'last';\nCOMMIT;")
	if strings.Count(out, "\n") != 27 || !strings.Contains(out, "24\n25\n") || !strings.Contains(out, "division by zero") || !strings.HasSuffix(out, "last\n") {
		t.Error(out)
	}
}

// TestCursorParameters declares a cursor with a parameter, asks what it has, and takes its rows in the binary format, as
// psycopg does.
func TestCursorParameters(t *testing.T) {
	c := connect(t, listen(t), "admin", secret)
	tx, err := c.Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := tx.Exec(t.Context(), `DECLARE "My" CURSOR FOR SELECT i, i::text || 'x' AS t FROM generate_series(1, $1::int) AS g(i)`, 5); err != nil {
		t.Fatal(err)
	}
	var rest []string
	for _, want := range []int{2, 2, 1, 0} {
		rows, err := tx.Query(t.Context(), `FETCH FORWARD 2 FROM "My"`)
		if err != nil {
			t.Fatal(err)
		}
		list, err := pgx.CollectRows(rows, func(row pgx.CollectableRow) (s string, err error) {
			var n int
			return s, row.Scan(&n, &s)
		})
		if err != nil || len(list) != want {
			t.Errorf("%q, %v", list, err)
		}
		rest = append(rest, list...)
	}
	if got := strings.Join(rest, " "); got != "1x 2x 3x 4x 5x" {
		t.Error(got)
	}
	if err := tx.Commit(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Prepare(t.Context(), "mine", "SELECT 1"); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"<nil>", sqlstate.NoStatement} {
		if _, err := c.PgConn().Exec(t.Context(), "DEALLOCATE mine").ReadAll(); codeOf(err) != want {
			t.Errorf("%v, wanted %s", err, want)
		}
	}
}

// TestExecuteMay keeps who may only read from changing something by a statement with a name.
func TestExecuteMay(t *testing.T) {
	address := listen(t)
	c := connect(t, address, "admin", secret)
	if _, err := c.Exec(t.Context(), "CREATE TABLE a (id int)"); err != nil {
		t.Fatal(err)
	}
	guest := connect(t, address, "guest", "guest")
	for text, want := range map[string]string{"PREPARE x AS DELETE FROM a": sqlstate.InsufficientPrivilege, "PREPARE y AS SELECT 1": "<nil>", "EXECUTE y": "<nil>", "EXECUTE z": sqlstate.NoStatement} {
		if text == "EXECUTE y" {
			text = "PREPARE v AS SELECT 1; EXECUTE v"
		}
		if _, err := guest.PgConn().Exec(t.Context(), text).ReadAll(); codeOf(err) != want {
			t.Errorf("%s: %v, wanted %s", text, err, want)
		}
	}
}

// TestStream asks for the rows of a portal in parts, as JDBC does with a fetch size: those of a small query, and more of a
// large one than anybody could keep.
func TestStream(t *testing.T) {
	address := listen(t)
	for _, rows := range []int{5, 1_000_000_000} {
		c, err := pgconn.Connect(t.Context(), "postgres://admin:"+strings.ReplaceAll(secret, " ", "%20")+"@"+address+"/main?sslmode=disable")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Exec(t.Context(), "BEGIN").ReadAll(); err != nil {
			t.Fatal(err)
		}
		f := c.Frontend()
		f.SendParse(&pgproto3.Parse{Query: "SELECT i, repeat('x', 100) FROM generate_series(1, $1::bigint) AS g(i)"})
		f.SendBind(&pgproto3.Bind{DestinationPortal: "p", Parameters: [][]byte{[]byte(strconv.Itoa(rows))}})
		var got []string
		for _, most := range []uint32{2, 2, 2} {
			f.SendExecute(&pgproto3.Execute{Portal: "p", MaxRows: most})
			f.SendSync(&pgproto3.Sync{})
			if err := f.Flush(); err != nil {
				t.Fatal(err)
			}
			for ready := false; !ready; {
				msg, err := f.Receive()
				if err != nil {
					t.Fatal(err)
				}
				switch m := msg.(type) {
				case *pgproto3.DataRow:
					got = append(got, string(m.Values[0]))
				case *pgproto3.PortalSuspended:
					got = append(got, "…")
				case *pgproto3.CommandComplete:
					got = append(got, "end")
				case *pgproto3.ErrorResponse:
					t.Fatal(m.Message)
				case *pgproto3.ReadyForQuery:
					ready = true
				}
			}
		}
		want := map[bool]string{true: "1 2 … 3 4 … 5 end", false: "1 2 … 3 4 … 5 6 …"}[rows == 5]
		if text := strings.Join(got, " "); text != want {
			t.Errorf("%s, wanted %s", text, want)
		}
		if err := c.Close(t.Context()); err != nil {
			t.Error(err)
		}
	}
}

// TestFailedPortals: a cursor or a portal that has failed does not say later that there are no more rows. One that has
// not stays when a simple query comes between.
func TestFailedPortals(t *testing.T) {
	address := listen(t)
	c := connect(t, address, "admin", secret)
	for _, x := range [][2]string{
		{"BEGIN", "<nil>"},
		{"DECLARE c CURSOR FOR SELECT 1 / (3 - i) FROM generate_series(1, 5) AS g(i)", "<nil>"},
		{"SAVEPOINT s", "<nil>"},
		{"FETCH ALL FROM c", sqlstate.DivisionByZero},
		{"ROLLBACK TO s", "<nil>"},
		{"FETCH ALL FROM c", sqlstate.DivisionByZero},
		{"ROLLBACK", "<nil>"},
	} {
		if _, err := c.PgConn().Exec(t.Context(), x[0]).ReadAll(); codeOf(err) != x[1] {
			t.Errorf("%s: %v, wanted %s", x[0], err, x[1])
		}
	}
	raw, _ := as(t, address, "alice")
	ask := func(want string, messages ...[]byte) {
		t.Helper()
		_, _ = raw.Write(join(messages...))
		if code, _, ended := raw.until('Z', ""); code != want || ended {
			t.Errorf("%q, wanted %q", code, want)
		}
	}
	bind := func(name, text string) []byte {
		return join(message('P', name, text, int16(0)), message('B', name, name, int16(0), int16(0), int16(0)))
	}
	ask("", message('Q', "BEGIN"))
	ask("", bind("good", "SELECT i FROM generate_series(1, 9) AS g(i)"), message('E', "good", 2), atEnd)
	ask("", message('Q', "SELECT 1"))
	ask("", message('E', "good", 2), atEnd)
	ask("", message('Q', "SAVEPOINT s"))
	ask(sqlstate.DivisionByZero, bind("bad", "SELECT 1 / (3 - i) FROM generate_series(1, 5) AS g(i)"), message('E', "bad", 9), atEnd)
	ask("", message('Q', "ROLLBACK TO s"))
	ask(sqlstate.NoCursor, message('E', "bad", 9), atEnd)
}
