package wire

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"graven/internal/sql/sqlstate"
	"graven/internal/testkit/tally"
)

const (
	binaryHeader = "PGCOPY\n\xff\r\n\x00" + "\x00\x00\x00\x00" + "\x00\x00\x00\x00"
	binaryEnd    = "\xff\xff"
)

// TestCopyBinary brings values of all types by pgx's CopyFrom, and takes them out again.
func TestCopyBinary(t *testing.T) {
	c := connect(t, listen(t), "admin", secret)
	if _, err := c.Exec(t.Context(), `CREATE TABLE a (id int PRIMARY KEY, b boolean, i2 smallint, i8 bigint, r real, d double precision, n numeric(10,2), t text, v varchar(9), c char(3),
		y bytea, u uuid, day date, ts timestamp, tz timestamptz, tm time, j json, jb jsonb, list int[], texts text[])`); err != nil {
		t.Fatal(err)
	}
	at := time.Date(2026, 1, 2, 3, 4, 5, 678_901_000, time.UTC)
	rows := [][]any{
		{
			int32(1), true, int16(-2), int64(1 << 40), float32(1.5), -2.25, "12.50", "tab\t\\N é", "", "abc",
			[]byte{0, 10, 255},
			[16]byte{1, 2, 3},
			at.Truncate(24 * time.Hour), at, at, "03:04:05",
			map[string]any{"a": 1.0},
			[]any{"x", nil},
			[]int32{1, -2},
			[]string{"a", "b c"},
		},
		append([]any{int32(2)}, make([]any, 19)...),
	}
	columns := strings.Fields("id b i2 i8 r d n t v c y u day ts tz tm j jb list texts")
	if n, err := c.CopyFrom(t.Context(), pgx.Identifier{"a"}, columns, pgx.CopyFromRows(rows)); err != nil || n != 2 {
		t.Fatalf("%d rows, %v", n, err)
	}
	var out []string
	for _, q := range []string{"SELECT a::text FROM a ORDER BY id", "SELECT a::text FROM b AS a ORDER BY id"} {
		if strings.Contains(q, "FROM b") {
			var file bytes.Buffer
			if tag, err := c.PgConn().CopyTo(t.Context(), &file, "COPY a TO STDOUT WITH (FORMAT binary)"); err != nil || tag.RowsAffected() != 2 {
				t.Fatal(tag, err)
			}
			if _, err := c.Exec(t.Context(), "CREATE TABLE b AS SELECT * FROM a WHERE false"); err != nil {
				t.Fatal(err)
			}
			if _, err := c.PgConn().CopyFrom(t.Context(), &file, "COPY BINARY b FROM STDIN"); err != nil {
				t.Fatal(err)
			}
		}
		got, err := c.Query(t.Context(), q)
		if err != nil {
			t.Fatal(err)
		}
		list, err := pgx.CollectRows(got, pgx.RowTo[string])
		if err != nil || len(list) != 2 {
			t.Fatal(list, err)
		}
		out = append(out, strings.Join(list, "\n"))
	}
	want := `(1,t,-2,1099511627776,1.5,-2.25,12.50,"tab	\\N é","",abc,"\\x000aff",01020300-0000-0000-0000-000000000000,2026-01-02,"2026-01-02 03:04:05.678901","2026-01-02 03:04:05.678901+00",03:04:05,"{""a"":1}","[""x"", null]","{1,-2}","{a,""b c""}")` +
		"\n(2" + strings.Repeat(",", 19) + ")"
	if out[0] != want || out[1] != want {
		t.Errorf("the rows are\n%s\nand, copied again,\n%s\nwanted\n%s", out[0], out[1], want)
	}
	for _, file := range []string{"", "PGCOPY", binaryHeader + "\x00", binaryHeader + "\x00\x01\x00\x00\x00", binaryHeader + "\x00\x01\x00\x00\x00\x09a", binaryHeader + "\x00\x02", binaryHeader + binaryEnd + "a", binaryHeader[:11] + "\x00\x01\x00\x00\x00\x00\x00\x00"} {
		if _, err := c.PgConn().CopyFrom(t.Context(), strings.NewReader(file), "COPY b (id) FROM STDIN BINARY"); codeOf(err) != sqlstate.BadCopy {
			t.Errorf("%q: %v", file, err)
		}
	}
	if _, err := c.PgConn().CopyFrom(t.Context(), strings.NewReader(binaryHeader+"\x00\x01\x00\x00\x00\x01a"), "COPY b (id) FROM STDIN BINARY"); codeOf(err) != sqlstate.BadBinary {
		t.Errorf("an int of one byte: %v", err)
	}
}

// TestCopyFormats reads what COPY has written, with signs that mean something in the format, and what others write.
func TestCopyFormats(t *testing.T) {
	c := connect(t, listen(t), "admin", secret)
	if _, err := c.Exec(t.Context(), "CREATE TABLE a (t text, u text)"); err != nil {
		t.Fatal(err)
	}
	rows := func() (out [][]any) {
		t.Helper()
		got, err := c.Query(t.Context(), "SELECT t, u FROM a")
		if err != nil {
			t.Fatal(err)
		}
		for got.Next() {
			v, err := got.Values()
			if err != nil {
				t.Fatal(err)
			}
			out = append(out, v)
		}
		return out
	}
	for _, test := range []struct {
		options, in string
		want        [][]any
	}{
		{"", "a\\tb\t\\N\n\\x41\\102\\q\t\\\\N\n", [][]any{{"a\tb", nil}, {"ABq", `\N`}}},
		{"", "a\tb\\\nc\n\\.\n \n", [][]any{{"a", "b\nc"}}},
		{"(DELIMITER '|', NULL '-', HEADER)", "t|u\na\\|b|-\n", [][]any{{"a|b", nil}}},
		{"(FORMAT csv)", "\"\",\n\"a,\"\"b\",\"line\nline\"\n \"x\" ,\\.\n", [][]any{{"", nil}, {`a,"b`, "line\nline"}, {" x ", `\.`}}},
		{"(FORMAT csv, DELIMITER ';', NULL 'x', HEADER true, FREEZE false)", "t;u\nx;\"x\"\n;a,b", [][]any{{nil, "x"}, {"", "a,b"}}},
		{"(FORMAT csv, QUOTE '''', ESCAPE '\\', HEADER match)", "t,u\n'a\\'b\\\\,',\"\n", [][]any{{`a'b\,`, `"`}}},
		{"(FORMAT binary)", binaryHeader + "\x00\x02\x00\x00\x00\x01a\xff\xff\xff\xff" + binaryEnd, [][]any{{"a", nil}}},
	} {
		in := test.in
		for range 2 { // as it is given, and as it is written again
			if _, err := c.Exec(t.Context(), "DELETE FROM a"); err != nil {
				t.Fatal(err)
			}
			if _, err := c.PgConn().CopyFrom(t.Context(), strings.NewReader(in), "COPY a FROM STDIN "+test.options); err != nil {
				t.Errorf("%s %q: %v", test.options, in, err)
				break
			}
			if got := rows(); !reflect.DeepEqual(got, test.want) {
				t.Errorf("%s %q gives %q, wanted %q", test.options, in, got, test.want)
			}
			var out bytes.Buffer
			if _, err := c.PgConn().CopyTo(t.Context(), &out, "COPY a TO STDOUT "+strings.Replace(test.options, " match", "", 1)); err != nil {
				t.Error(err)
			}
			in = out.String()
		}
	}
	var out bytes.Buffer
	if _, err := c.PgConn().CopyTo(t.Context(), &out, "COPY (SELECT 1 AS a, 'x' AS b, NULL AS c) TO STDOUT (FORMAT csv, FORCE_QUOTE (b, c), HEADER)"); err != nil || out.String() != "a,b,c\n1,\"x\",\n" {
		t.Errorf("%q, %v", out.String(), err)
	}
	for _, test := range [][2]string{{"(FORMAT csv)", "\"a,b\n"}, {"", "a\tb\\"}, {"", "a\tb\\.\nc\td\n"}, {"(FORMAT csv)", "a,b\n\\.\nc,d\n"}, {"(FORMAT csv)", "a,b\nc,d\r\n"}, {"", "a\n"}, {"", "a\tb\tc\n"}, {"(HEADER match)", "t\tx\na\tb\n"}} {
		if _, err := c.PgConn().CopyFrom(t.Context(), strings.NewReader(test[1]), "COPY a FROM STDIN "+test[0]); codeOf(err) != sqlstate.BadCopy {
			t.Errorf("%s %q: %v", test[0], test[1], err)
		}
	}
}

// TestCopyInParts brings more rows than a transaction can take, and a tree whose leaves come first.
func TestCopyInParts(t *testing.T) {
	tally.FromCI(t)
	c := connect(t, listen(t), "admin", secret)
	if _, err := c.Exec(t.Context(), "CREATE TABLE a (id int PRIMARY KEY, n text); CREATE TABLE tree (id int PRIMARY KEY, up int REFERENCES tree)"); err != nil {
		t.Fatal(err)
	}
	const rows = 101_000
	file := func(wrong int) *bytes.Buffer {
		var b bytes.Buffer
		b.WriteString("id\tn\n")
		for i := range rows {
			fmt.Fprintf(&b, "%d\t%070d\n", i, i)
			if i == wrong {
				b.WriteString("x\t\n")
			}
		}
		return &b
	}
	const text = "COPY a FROM STDIN WITH (HEADER)"
	var said *pgconn.PgError
	if _, err := c.Exec(t.Context(), "CREATE TABLE kept (id int PRIMARY KEY, n text) WITH (append_only = on)"); err != nil {
		t.Fatal(err)
	}
	if _, err := c.PgConn().CopyFrom(t.Context(), file(-1), "COPY kept FROM STDIN WITH (HEADER)"); !errors.As(err, &said) || said.Code != sqlstate.LimitExceeded {
		t.Errorf("%d rows at once: %v", rows, err)
	}
	if _, err := c.Exec(t.Context(), "SET graven.copy_in_parts = on"); err != nil {
		t.Fatal(err)
	}
	if tag, err := c.PgConn().CopyFrom(t.Context(), file(-1), text); err != nil || tag.RowsAffected() != rows {
		t.Errorf("%v, %v", tag, err)
	}
	var n int
	if err := c.QueryRow(t.Context(), "SELECT count(*) FROM a WHERE n::int = id").Scan(&n); err != nil || n != rows {
		t.Errorf("%d rows are there, %v", n, err)
	}
	if _, err := c.Exec(t.Context(), "DROP TABLE a; CREATE TABLE a (id int PRIMARY KEY, n text)"); err != nil {
		t.Fatal(err)
	}
	_, err := c.PgConn().CopyFrom(t.Context(), file(90_000), text)
	if !errors.As(err, &said) || said.Code != sqlstate.BadText {
		t.Fatalf("a row is wrong: %v", err)
	}
	if err := c.QueryRow(t.Context(), "SELECT count(*) FROM a").Scan(&n); err != nil || n == 0 || !strings.HasPrefix(said.Detail, fmt.Sprint(n, " earlier rows were committed")) {
		t.Errorf("%d rows have stayed, %v; the error says %q", n, err, said.Detail)
	}
	if _, err := c.PgConn().CopyFrom(t.Context(), strings.NewReader("3\t2\n2\t1\n1\t\\N\n"), "COPY tree FROM STDIN"); err != nil {
		t.Error(err)
	}
	if _, err := c.PgConn().CopyFrom(t.Context(), strings.NewReader("4\t5\n"), "COPY tree FROM STDIN"); !errors.As(err, &said) || said.Code != sqlstate.ForeignKeyViolation {
		t.Errorf("a row that refers to nothing: %v", err)
	}
}
