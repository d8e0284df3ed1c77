package tableload

import (
	"encoding/json"
	"strings"

	"graven/cmd/graven/internal/sqlcmd/spelling"
	"graven/cmd/graven/internal/sqlcmd/tabular"
	"graven/internal/sql"
	"graven/internal/sql/types"
)

// convert writes the values of a row as SQL reads them.
func (l *Load) convert(row tabular.Row) (sql.CopyRow, error) {
	out := sql.CopyRow{Values: make([]*string, len(l.columns)), Line: row.Line}
	texts := make([]string, len(l.columns))
	for i, c := range l.columns {
		cell := row.Cell(c.place)
		if cell.Kind == tabular.Missing {
			if out.Default == nil {
				out.Default = make([]bool, len(l.columns))
			}
			out.Default[i] = true
		}
		isJSON := !c.typ.Array && (c.typ.Kind == types.JSON || c.typ.Kind == types.JSONB)
		text := strings.TrimSpace(cell.Text)
		switch {
		case l.isNull(cell):
			continue
		case c.typ.IsText():
			text = cell.Text
		case isJSON && cell.Kind == tabular.String:
			quoted, _ := json.Marshal(cell.Text) // a string always can be
			text = string(quoted)
		case text == "":
			continue
		default:
			if text = l.respell(c, cell, text); text == "" { // the survey has read every value
				return out, errChanged
			}
			if doubt := l.doubtOf(c.typ, text); doubt != "" {
				return out, wrongValue(c, spelling.Example{Line: row.Line, Text: cell.Text}, "%s", doubt)
			}
		}
		texts[i], out.Values[i] = text, &texts[i]
	}
	return out, nil
}

// localBooleans are what spreadsheets in other languages write for TRUE and FALSE.
var localBooleans = map[string]string{
	"wahr": "true", "vrai": "true", "verdadero": "true", "vero": "true", "waar": "true", "verdadeiro": "true",
	"falsch": "false", "faux": "false", "falso": "false", "onwaar": "false",
}

func isBoolean(text string) bool {
	if len(text) > len("verdadeiro") {
		return false
	}
	word := strings.ToLower(text)
	return word == "true" || word == "false" || localBooleans[word] != ""
}

// respell converts a value that is not text.
func (l *Load) respell(c *column, cell tabular.Cell, text string) string {
	switch {
	case isDate(c.typ):
		dates, _ := l.datesOf(text)
		return dates[c.convention]
	case isNumber(c.typ):
		mark := c.convention
		if cell.Kind == tabular.Number {
			mark = spelling.Point
		}
		number, traits := spelling.Number(text, mark)
		if c.typ.IsInteger() && traits&spelling.Fraction != 0 {
			if d, err := types.ParseDecimal(number); err == nil && d.Cmp(d.Trunc(0)) == 0 {
				return d.Trunc(0).String() // 12.0 is an integer
			}
		}
		return number
	case c.typ.Array:
		if elements, ok := cell.Elements(); ok {
			return arrayLiteral(elements)
		}
	case c.typ.Kind == types.Bool:
		if word, ok := localBooleans[strings.ToLower(text)]; ok {
			return word
		}
	}
	return text
}

// arrayLiteral writes the elements of a JSON array as an SQL array.
func arrayLiteral(elements []tabular.Cell) string {
	parts := make([]string, len(elements))
	for i, e := range elements {
		if parts[i] = "NULL"; e.Kind != tabular.Null {
			parts[i] = `"` + strings.ReplaceAll(strings.ReplaceAll(e.Text, `\`, `\\`), `"`, `\"`) + `"`
		}
	}
	return "{" + strings.Join(parts, ",") + "}"
}
