package sql

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/jackc/pgx/v5/pgconn"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/testkit/tally"
)

// runCopy runs a COPY with this input, and returns what it has written.
func runCopy(s *Session, text string, data io.Reader) (out, tag string, err error) {
	list, err := Parse(text)
	if err != nil {
		return "", "", err
	}
	st := list[0].Statement.(*syntax.Copy)
	if st.From {
		in, err := s.CopyIn(st)
		if err != nil {
			return "", "", err
		}
		defer in.Close()
		tag, err = in.Load(context.Background(), data, CopyControl{})
		return "", tag, err
	}
	to, err := s.CopyOut(st)
	if err != nil {
		return "", "", err
	}
	defer to.Close()
	var b bytes.Buffer
	tag, err = to.Run(context.Background(), func(data []byte) error { _, err := b.Write(data); return err })
	return b.String(), tag, err
}

// copyPair runs statements here and in PostgreSQL.
type copyPair struct {
	*kit
	oracle *oracle
}

func newCopyPair(t *testing.T, setup string) copyPair {
	p := copyPair{newKit(t), newOracle(t)}
	p.both(setup)
	return p
}

func (p copyPair) both(text string) {
	p.t.Helper()
	p.must(text)
	if _, err := p.oracle.run(text); err != nil {
		p.t.Fatal(err)
	}
}

// compare runs a COPY in both, and compares the output and the tag, or the error with its line.
func (p copyPair) compare(text, data string) (out string, ok bool) {
	p.t.Helper()
	out, tag, err := runCopy(p.Session, text, iotest.OneByteReader(strings.NewReader(data)))
	ours := fmt.Sprintf("%q %s", out, tag)
	if e, ok := errors.AsType[*sqlstate.Error](err); ok {
		ours = copyFailure(e.Code, e.Message, e.Where)
	}
	var theirOut bytes.Buffer
	var theirTag pgconn.CommandTag
	var theirErr error
	if strings.Contains(text, " STDOUT") {
		theirTag, theirErr = p.oracle.conn.CopyTo(p.t.Context(), &theirOut, text)
	} else {
		theirTag, theirErr = p.oracle.conn.CopyFrom(p.t.Context(), strings.NewReader(data), text)
	}
	theirs := fmt.Sprintf("%q %s", theirOut.String(), theirTag)
	if e, ok := errors.AsType[*pgconn.PgError](theirErr); ok {
		theirs = copyFailure(e.Code, e.Message, e.Where)
	}
	// Package copyfmt explains these three. A bad character in the look-ahead is reported before a bad line end.
	cutOff := strings.Contains(ours, "ends with a backslash") ||
		(strings.Contains(ours, "unexpected EOF") || strings.Contains(ours, "data follows the end-of-copy marker")) && theirErr == nil
	twoErrors := codeOf(err) == sqlstate.BadCopy && strings.HasPrefix(codeOf(theirErr), "22") && !strings.Contains(text, "binary") && strings.ContainsRune(data, '\uFFFD')
	if ours != theirs && !cutOff && !twoErrors {
		p.t.Errorf("%s with %q\n  ours:   %s\n  theirs: %s", text, data, ours, theirs)
	}
	return out, err == nil && theirErr == nil
}

// copyFailure is what must be equal in two errors.
func copyFailure(code, message, where string) string {
	where, _, _ = strings.Cut(where, ":")
	if code != sqlstate.BadCopy {
		message = ""
	}
	if code == sqlstate.BadBytes || code == "22P05" || strings.Contains(message, "EOF") || message == "invalid field size" {
		where = "" // PostgreSQL's position depends on how far it has looked ahead
	}
	return code + " " + message + " " + where
}

func TestCopyOptionsAgainstPostgres(t *testing.T) {
	tally.FromCI(t)
	p := newCopyPair(t, `CREATE TABLE t (a int PRIMARY KEY, b text DEFAULT 'x' CHECK (b <> 'bad'), g int GENERATED ALWAYS AS (a * 2) STORED);
		CREATE VIEW v AS SELECT * FROM t; INSERT INTO t VALUES (-5, 'é,"'), (-4, NULL);
		CREATE TABLE child (id int GENERATED ALWAYS AS IDENTITY, a int NOT NULL REFERENCES t, v varchar(2))`)
	for _, options := range []string{
		"", "CSV", "WITH CSV HEADER", "BINARY", "CSV BINARY", "CSV CSV", "(FORMAT csv, FORMAT csv)", "(FORMAT 'CSV')", "(FORMAT json)", "(FORMAT)", "(CSV)",
		"FORMAT csv", "(FORMAT csv HEADER)", "(FORMAT csv,)", "()", "(OIDS)", "(ON_ERROR ignore)", "(DEFAULT 'x')", "CSV, HEADER",
		"(HEADER)", "(HEADER 0)", "(HEADER 2)", "(HEADER 'On')", "(HEADER yes)", "(HEADER match)", "(HEADER, HEADER)", "(FORMAT binary, HEADER)", "(FORMAT binary, HEADER false)",
		"(DELIMITER)", "(DELIMITER '')", "(DELIMITER 'é')", "(DELIMITER ',,')", "(DELIMITER 'a')", "(DELIMITER E'\\n')", "DELIMITER AS '|'", "DELIMITER x", "USING DELIMITERS '|'",
		"DELIMITERS '|' DELIMITER '|'", "(FORMAT binary, DELIMITER ',')", "(FORMAT binary, NULL '')", "(NULL E'\\r')", "(NULL 'a,b', FORMAT csv)", `(NULL '"', FORMAT csv)`, "NULL AS 'none'", "(NULL 5)",
		`(QUOTE '"')`, "(ESCAPE 'x')", "CSV QUOTE ','", "CSV QUOTE ''", "CSV ESCAPE 'ab'", `CSV QUOTE AS '''' ESCAPE AS '\'`,
		"(FORCE_QUOTE *)", "CSV FORCE QUOTE *", "CSV FORCE QUOTE a, b", "(FORMAT csv, FORCE_QUOTE a)", "(FORMAT csv, FORCE_QUOTE (g))", "(FORMAT csv, FORCE_QUOTE (z))", "(FORMAT csv, FORCE_QUOTE (a, a))",
		"(FORCE_NULL (b))", "CSV FORCE NULL b", "CSV FORCE NOT NULL a, b", "(FORMAT csv, FORCE_NULL *)", "(FORMAT csv, FORCE_NOT_NULL (z))", "CSV FORCE NULL a FORCE NULL b",
		"(ENCODING 'latin-1')", "ENCODING 'KOI8R'", "(ENCODING 'klingon')", "(ENCODING '')", "(ENCODING sql_ascii)", "(FREEZE)", "(FREEZE off)", "(FREEZE maybe)",
		"WHERE a > 1", "WHERE t.a > 1", "WHERE a", "WHERE z", "WHERE g > 1", "WHERE a IN (SELECT 1)", "WHERE count(*) > 0", "WHERE row_number() OVER () > 0", "WHERE generate_series(1, 2) > 0",
	} {
		p.compare("COPY t FROM STDIN "+options, "")
		p.compare("COPY t TO STDOUT "+options, "")
	}
	for _, c := range [][2]string{
		{"COPY t (g) TO STDOUT"},
		{"COPY t (a, a) TO STDOUT"},
		{"COPY t (z) TO STDOUT"},
		{"COPY v TO STDOUT"},
		{"COPY absent TO STDOUT"},
		{"COPY t (b) TO STDOUT CSV FORCE QUOTE a"},
		{"COPY (SELECT 1 AS a) TO STDOUT CSV FORCE QUOTE b"},
		{`COPY (SELECT '\.' AS "a,b") TO STDOUT CSV HEADER`},
		{"COPY (SELECT 1 AS a WHERE false) TO STDOUT (HEADER)"},
		{"COPY (SELECT 1 INTO x) TO STDOUT"},
		{"COPY (SELECT $1::int) TO STDOUT"},
		{"COPY (DROP TABLE t) TO STDOUT"},
		{"COPY (DELETE FROM t) TO STDOUT"},
		{"COPY (INSERT INTO t VALUES (-3) RETURNING *) TO STDOUT"},
		{"COPY (UPDATE t SET b = 'é' WHERE a = -3 RETURNING b) TO STDOUT (ENCODING 'KOI8R')"},
		{"COPY BINARY t (a) TO STDOUT"},
		{"COPY (SELECT 1) FROM STDIN"},
		{"COPY v FROM STDIN"},
		{"COPY t (g) FROM STDIN"},
		{"COPY t (a, a) FROM STDIN"},
		{"COPY t (a) FROM STDIN WHERE a % 2 = 0 AND b = 'x'", "1\n2\n3\n4\n"},
		{"COPY t FROM STDIN WHERE b <> 'bad'", "5\tbad\n6\t\\N\n7\tgood\n"},
		{"COPY t (a) FROM STDIN WHERE 1 / (a - 9) > 0", "8\n9\nx\n"},
		{"COPY t FROM STDIN", "10\ta\n11\tbad\nx\ty\n"},
		{"COPY t FROM STDIN", "10\ta\n10\tb\n12\tc\n"},
		{"COPY t FROM STDIN", "10\ta\n10\tb\nx\tc\n"},
		{"COPY t FROM STDIN (FORMAT csv, HEADER match)", "a\n"},
		{"COPY child FROM STDIN", "7\t2\tab \n"},
		{"COPY child FROM STDIN", "8\t2\tabc\n"},
		{"COPY child (a) FROM STDIN", "2\n99\n"},
		{"COPY child (a) FROM STDIN", "2\n\\N\n"},
		{"COPY (SELECT * FROM t ORDER BY a) TO STDOUT"},
		{"COPY child TO STDOUT"},
	} {
		p.compare(c[0], c[1])
	}
	p.both("BEGIN; TRUNCATE child")
	p.compare("COPY child (a) FROM STDIN (FREEZE)", "2\n")
	p.both("ROLLBACK; BEGIN READ ONLY")
	p.compare("COPY child (a) FROM STDIN", "")
}

func TestCopyEncodingsAgainstPostgres(t *testing.T) {
	tally.FromCI(t)
	p := newCopyPair(t, "CREATE TABLE t (n int, a text)")
	names := strings.Fields("WIN1252 LATIN1 LATIN9 KOI8U WIN1255 LATIN2 LATIN3 LATIN4 LATIN5 LATIN6 LATIN7 LATIN8 LATIN10 ISO_8859_5 ISO_8859_6 " +
		"ISO_8859_7 ISO_8859_8 KOI8R WIN866 WIN874 WIN1250 WIN1251 WIN1253 WIN1254 WIN1256 WIN1257 WIN1258")
	for _, name := range names[:tally.Cases(1, len(names), len(names))] {
		option := " (ENCODING '" + name + "')"
		for b := 128; b < 256; b++ {
			p.compare("COPY t FROM STDIN"+option, fmt.Sprintf("%d\t%s\n", b, []byte{byte(b)}))
		}
		p.compare("COPY (SELECT * FROM t ORDER BY n) TO STDOUT", "")
		p.compare("COPY (SELECT * FROM t ORDER BY n) TO STDOUT"+option, "")
		p.both("TRUNCATE t")
	}
}

// TestCopyRandomAgainstPostgres loads data made of the pieces that mean something in some format,
// and writes the rows out again with other options.
func TestCopyRandomAgainstPostgres(t *testing.T) {
	tally.FromCI(t)
	p := newCopyPair(t, "CREATE TABLE t (a text, b text, c int)")
	loaded, cases := 0, tally.RareCases(60, 400, 1000, 50_000)
	for seed := 0; seed < cases && !t.Failed(); seed++ {
		r := rand.New(rand.NewPCG(tally.Seed(34), uint64(seed)))
		pick := func(list ...string) string { return list[r.IntN(len(list))] }
		options := func(csvOnly ...string) (text, delimiter string) {
			format := pick("text", "csv")
			text, delimiter = "FORMAT "+format, map[string]string{"text": "\t", "csv": ","}[format]
			if r.IntN(4) == 0 {
				delimiter = pick(";", "|", "\b", "N")
				text += ", DELIMITER '" + delimiter + "'"
			}
			text += pick("", "", "", ", NULL ''", ", NULL 'x'") + pick("", "", "", ", HEADER") + pick("", "", "", ", ENCODING 'WIN1252'")
			if format == "csv" {
				text += pick("", "", ", QUOTE ''''") + pick("", "", `, ESCAPE '\'`, `, ESCAPE '"'`) + pick(csvOnly...)
			}
			return "(" + text + ")", delimiter
		}
		columns := pick("a", "a, b", "b, a", "a, c, b")
		from, delimiter := options("", "", ", FORCE_NULL (a)", ", FORCE_NOT_NULL (a)", ", FORCE_NULL (a), FORCE_NOT_NULL (a)")
		ending, data := pick("\n", "\n", "\r\n", "\r"), ""
		if strings.Contains(from, "HEADER") && r.IntN(2) == 0 {
			from, data = strings.Replace(from, "HEADER", "HEADER match", 1), strings.ReplaceAll(columns, ", ", delimiter)+pick(ending, ending, ending, "")
		}
		for range r.IntN(5) {
			var values []string
			for name := range strings.SplitSeq(columns, ", ") {
				value := ""
				for range r.IntN(3) {
					value += pick("x", "é", " ", `\N`, `""`, `"x"`, `'x'`, `\\`, `\n`, `\x41`, `\101`, `\xg`, ".")
					if r.IntN(6) == 0 {
						value += pick(`"`, `'`, `\`, "\r", "\n", "\r\n", delimiter, `\.`, `\"`, `"a`+ending+`b"`, `\`+ending, `\351`, `\303\251`, `\0`, "\x81", "\xe9")
					}
				}
				if name == "c" && r.IntN(10) > 0 {
					value = "7"
				}
				values = append(values, value)
			}
			data += strings.Join(values, delimiter) + ending
			if r.IntN(12) == 0 {
				data += `\.` + pick(ending, ending, "\n", "\r", "")
			}
		}
		if r.IntN(4) == 0 {
			data = strings.TrimSuffix(data, ending)
		}
		if _, ok := p.compare("COPY t ("+columns+") FROM STDIN "+from, data); ok {
			loaded++
			const rows = "COPY (SELECT a, b, c FROM t ORDER BY a, b, c) TO STDOUT "
			to, _ := options("", "", ", FORCE_QUOTE *", ", FORCE_QUOTE (b)")
			p.compare(rows+to, "")
			binary, _ := p.compare(rows+"(FORMAT binary)", "")
			p.compare("COPY t FROM STDIN (FORMAT binary)", binary[:len(binary)-r.IntN(2)*r.IntN(len(binary))])
		}
		p.both("TRUNCATE t")
	}
	if loaded < cases/5 && !t.Failed() {
		t.Errorf("only %d of %d inputs were valid", loaded, cases)
	}
}

// TestCopyBatches checks what must hold across the batches of one COPY.
func TestCopyBatches(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE tree (id int PRIMARY KEY, up int REFERENCES tree)")
	load := func(data io.Reader) (line int, err error) {
		list, _ := Parse("COPY tree FROM STDIN CSV")
		in, err := k.CopyIn(list[0].Statement.(*syntax.Copy))
		if err != nil {
			t.Fatal(err)
		}
		defer in.Close()
		in.batch = 2
		_, err = in.Load(t.Context(), data, CopyControl{})
		line, _ = in.Failed()
		return line, in.Told(err)
	}
	const rows = "1,5\n2,1\n3,\"\n1\"\n4,\n"
	broken := errors.New("the source broke")
	if _, err := load(io.MultiReader(strings.NewReader(rows+"5,\n"), iotest.ErrReader(broken))); !errors.Is(err, broken) {
		t.Errorf("a source that fails: %v", err)
	}
	for last, want := range map[string]string{"": "1 23503", "5,9\n": "6 23503", "1,\n": "6 23505", "5,x\n": "6 22P02", "5,\r\n": "6 22P04"} {
		if line, err := load(strings.NewReader(rows + last)); fmt.Sprint(line, " ", codeOf(err)) != want {
			t.Errorf("last row %q: line %d, %v; expected %s", last, line, err, want)
		}
		k.wants("0", "SELECT count(*) FROM tree")
	}
	if _, err := load(strings.NewReader(rows + "5,\n")); err != nil {
		t.Errorf("a parent in a later batch: %v", err)
	}
	k.wants("5", "SELECT count(*) FROM tree")

	k.must("SET graven.copy_in_parts = on")
	if _, err := load(strings.NewReader("6,\n7,\n8,\nx,\n")); err == nil || !strings.Contains(err.Error(), "2 earlier rows were committed") {
		t.Errorf("in parts: %v", err)
	}
	k.wants("7", "SELECT count(*) FROM tree")
}
