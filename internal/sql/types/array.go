package types

import "strings"

// FormatArray writes an array as {a,"b c",NULL}, and calls format for the text of each element.
func FormatArray(t Type, list []any, format func(t Type, v any) string) string {
	if t == Int2Vector || t == OIDVector {
		return strings.ReplaceAll(strings.Trim(FormatArray(t.Plain(), list, format), "{}"), ",", " ")
	}
	var b strings.Builder
	b.WriteByte('{')
	for i, v := range list {
		if i > 0 {
			b.WriteByte(',')
		}
		if v == nil {
			b.WriteString("NULL")
			continue
		}
		if inner, nested := v.([]any); nested {
			b.WriteString(FormatArray(t, inner, format))
			continue
		}
		text := format(t.Elem(), v)
		if text != "" && !strings.EqualFold(text, "NULL") && !strings.ContainsAny(text, "{},\"\\ \t\n\r\v\f") {
			b.WriteString(text)
			continue
		}
		b.WriteByte('"')
		for _, c := range []byte(text) {
			if c == '"' || c == '\\' {
				b.WriteByte('\\')
			}
			b.WriteByte(c)
		}
		b.WriteByte('"')
	}
	b.WriteByte('}')
	return b.String()
}

// FormatRow writes values as PostgreSQL shows a row: (a,"b c",).
func FormatRow(kinds []Type, values []any) string {
	var b strings.Builder
	for i, v := range values {
		b.WriteByte(map[bool]byte{true: '(', false: ','}[i == 0])
		if v == nil {
			continue
		}
		text := Format(kinds[i], v)
		if text == "" || strings.ContainsAny(text, "(),\"\\ \t\n\r\v\f") {
			text = `"` + strings.NewReplacer(`"`, `""`, `\`, `\\`).Replace(text) + `"`
		}
		b.WriteString(text)
	}
	b.WriteByte(')')
	return b.String()
}

// fieldsOf reads what FormatRow has written; nil is NULL.
func fieldsOf(row string) (fields []*string) {
	for at := 1; at < len(row); at++ { // behind the parenthesis or a comma
		var field strings.Builder
		from, quoted := at, false
		for ; at < len(row) && (quoted || row[at] != ',' && row[at] != ')'); at++ {
			switch {
			case row[at] != '"':
				if row[at] == '\\' && quoted && at+1 < len(row) {
					at++
				}
				field.WriteByte(row[at])
			case quoted && at+1 < len(row) && row[at+1] == '"':
				at++
				field.WriteByte('"')
			default:
				quoted = !quoted
			}
		}
		if at == from {
			fields = append(fields, nil)
			continue
		}
		text := field.String()
		fields = append(fields, &text)
	}
	return fields
}
