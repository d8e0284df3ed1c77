package tabular

import (
	"encoding/json"
	"regexp"
	"strings"
)

// escapes matches each escape of a JSON string. The group matches half of a surrogate pair alone,
// which package json would replace without a word.
var escapes = regexp.MustCompile(`(?i)\\ud[89ab][0-9a-f]{2}\\ud[c-f][0-9a-f]{2}|(\\ud[89a-f][0-9a-f]{2})|\\.`)

// object reads one line of JSON Lines.
func (f *File) object(number int, line string) (Row, error) {
	row := Row{Line: number}
	line = strings.TrimSpace(strings.TrimPrefix(line, "\uFEFF")) // files that were joined have a mark in the middle
	if !json.Valid([]byte(line)) {
		return row, Errorf(number, "", "expected one JSON object on each line: %v", json.Unmarshal([]byte(line), new(any)))
	} else if line[0] != '{' {
		return row, Errorf(number, "", "expected a JSON object, found %.40s", line)
	}
	if strings.Contains(line, `\u`) {
		for _, m := range escapes.FindAllStringSubmatch(line, -1) {
			if m[1] != "" {
				return row, Errorf(number, "", "%s is half of a character; correct or remove it", m[1])
			}
		}
	}
	for rest := line[1:]; ; {
		if rest = strings.TrimLeft(rest, " \t,"); rest[0] == '}' {
			return row, nil
		}
		var key, value Cell
		key, rest = cutValue(rest)
		value, rest = cutValue(strings.TrimLeft(rest, " \t:"))
		place, known := f.keys[key.Text]
		if !known {
			place = len(f.Header)
			if err := f.checkWidth(number, place+1); err != nil {
				return row, err
			}
			name := strings.Clone(key.Text)
			f.keys[name], f.Header = place, append(f.Header, name)
		}
		if missing := place + 1 - len(row.Cells); missing > 0 {
			row.Cells = append(row.Cells, make([]Cell, missing)...)
		}
		if row.Cells[place].Kind != Missing {
			return row, Errorf(number, key.Text, "the object has this key twice")
		}
		if f.opts.Trim {
			value.Text = strings.TrimSpace(value.Text)
		}
		row.Cells[place] = value
	}
}

// cutValue splits the first value off valid JSON text.
func cutValue(text string) (Cell, string) {
	end, depth := 0, 0
	for inString := false; inString || depth > 0 || !strings.Contains(" \t,:]}", text[end:end+1]); end++ {
		switch c := text[end]; {
		case inString && c == '\\':
			end++
		case c == '"':
			inString = !inString
		case !inString && (c == '{' || c == '['):
			depth++
		case !inString && (c == '}' || c == ']'):
			depth--
		}
	}
	cell := Cell{Text: text[:end], Kind: Number}
	switch text[0] {
	case '"':
		if cell = (Cell{text[1 : end-1], String}); strings.Contains(cell.Text, `\`) {
			_ = json.Unmarshal([]byte(text[:end]), &cell.Text) // it is valid
		}
	case '{', '[':
		cell.Kind = Nested
	case 't', 'f':
		cell.Kind = Boolean
	case 'n':
		cell = Cell{Kind: Null}
	}
	return cell, text[end:]
}

// Elements returns the elements of a cell that is a JSON array; false: it is none.
func (c Cell) Elements() (list []Cell, ok bool) {
	if c.Kind != Nested || c.Text[0] != '[' {
		return nil, false
	}
	for rest := c.Text[1:]; ; {
		if rest = strings.TrimLeft(rest, " \t,"); rest[0] == ']' {
			return list, true
		}
		var element Cell
		element, rest = cutValue(rest)
		list = append(list, element)
	}
}
