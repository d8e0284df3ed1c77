package tabular

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	strict "github.com/go-json-experiment/json/jsontext"

	"graven/internal/util/jsontext"
)

// object reads one line of JSON Lines.
func (f *File) object(number int, line string) (Row, error) {
	row := Row{Line: number}
	line = strings.TrimSpace(strings.TrimPrefix(line, "\uFEFF")) // files that were joined have a mark in the middle
	if err := checkJSON([]byte(line)); err != nil {
		return row, Errorf(number, "", "%v", err)
	} else if line[0] != '{' {
		return row, Errorf(number, "", "expected a JSON object, found %.40s", line)
	}
	for quoted, member := range jsontext.Of(line).Members() {
		key, value := quoted.Unquote(), cellOf(member)
		place, known := f.keys[key]
		if !known {
			place = len(f.Header)
			if err := f.checkWidth(number, place+1); err != nil {
				return row, err
			}
			name := strings.Clone(key)
			f.keys[name], f.Header = place, append(f.Header, name)
		}
		if missing := place + 1 - len(row.Cells); missing > 0 {
			row.Cells = append(row.Cells, make([]Cell, missing)...)
		}
		if row.Cells[place].Kind != Missing {
			return row, Errorf(number, key, "the object has this key twice")
		}
		if f.opts.Trim {
			value.Text = strings.TrimSpace(value.Text)
		}
		row.Cells[place] = value
	}
	return row, nil
}

// checkJSON also refuses half of a surrogate pair, which would become U+FFFD without a word.
func checkJSON(line []byte) error {
	switch {
	case strict.Value(line).IsValid(strict.AllowDuplicateNames(true)):
		return nil
	case json.Valid(line):
		return errors.New(`a \u escape is half of a character; correct or remove it`)
	}
	return fmt.Errorf("expected one JSON object on each line: %w", json.Unmarshal(line, new(any)))
}

func cellOf(v jsontext.Value) Cell {
	switch v.Kind() {
	case jsontext.String:
		return Cell{v.Unquote(), String}
	case jsontext.Number:
		return Cell{v.Text(), Number}
	case jsontext.Bool:
		return Cell{v.Text(), Boolean}
	case jsontext.Null:
		return Cell{Kind: Null}
	}
	return Cell{v.Text(), Nested}
}

// Elements returns the elements of a cell that is a JSON array; false: it is none.
func (c Cell) Elements() (list []Cell, ok bool) {
	if c.Kind != Nested || c.Text[0] != '[' {
		return nil, false
	}
	for _, element := range jsontext.Of(c.Text).Members() {
		list = append(list, cellOf(element))
	}
	return list, true
}
