package answertest

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"graven/internal/sql/sqlstate"
	"graven/internal/testkit/sqlgen"
)

// answer is the result of a statement, in text.
type answer struct {
	types []uint32
	rows  [][]string
	err   error
}

const null = `\N`

// typeOf gives all of the user's types one number.
func typeOf(oid uint32) uint32 { return min(oid, 16384) }

// code is the SQLSTATE of the answer's error, or empty.
func (a answer) code() string {
	var remote *pgconn.PgError
	switch {
	case a.err == nil:
		return ""
	case errors.As(a.err, &remote):
		return remote.Code
	}
	return sqlstate.Of(a.err)
}

var (
	// choosing finds what leaves one of several equal values, such as 1.5 and 1.50, or puts them in some order. A view may too.
	choosing      = regexp.MustCompile(`DISTINCT|GROUP BY|ORDER BY|UNION|EXCEPT|INTERSECT|min\(|max\(|\bv\d`)
	trailingZeros = regexp.MustCompile(`\.0+\b|(\.\d*[1-9])0+\b`)
	equalSpans    = strings.NewReplacer("24:00:00", "1 day", "30 days", "1 mon")
)

// lines returns the rows in a form that is the same for all right answers to a statement.
func (a answer) lines(st sqlgen.Statement) []string {
	chooses := choosing.MatchString(st.Text)
	var lines []string
	for _, row := range a.rows {
		row = slices.Clone(row)
		for i, v := range row {
			switch typ := a.types[i]; {
			case !chooses:
			case typ == pgtype.BPCharOID:
				row[i] = strings.TrimRight(v, " ")
			case typ == pgtype.NumericOID || typ == pgtype.JSONBOID:
				row[i] = trailingZeros.ReplaceAllString(v, "$1")
			case typ == pgtype.IntervalOID:
				row[i] = equalSpans.Replace(v)
			case v == "-0":
				row[i] = "0"
			}
		}
		lines = append(lines, strings.Join(row, "|"))
	}
	if !st.Sorted {
		slices.Sort(lines)
	}
	return lines
}

// differs says how two answers to a statement differ, or returns "".
func (a answer) differs(b answer, st sqlgen.Statement) string {
	switch {
	case a.code() != b.code():
		return fmt.Sprintf("the error %q instead of %q", a.code(), b.code())
	case a.err != nil:
		return ""
	case !slices.Equal(a.types, b.types):
		return "other types"
	case slices.EqualFunc(a.rows, b.rows, slices.Equal), slices.Equal(a.lines(st), b.lines(st)):
		return ""
	}
	return "other rows"
}

func (a answer) describe(st sqlgen.Statement) string {
	if a.err != nil {
		return fmt.Sprintf("%s %.300v", a.code(), a.err)
	}
	return fmt.Sprintf("%d rows of types %v: %.200s", len(a.rows), a.types, strings.Join(a.lines(st), " ; "))
}
