package notice

import (
	"bytes"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
)

// MarshalText returns the text alone, which is what reports and stored files have in the place of a notice.
func (n Notice) MarshalText() ([]byte, error) { return []byte(n.Text), nil }

// UnmarshalText reads what [Notice.MarshalText] wrote. [Restore] adds the data.
func (n *Notice) UnmarshalText(text []byte) error {
	*n = Notice{Text: string(text)}
	return nil
}

// Detail is a notice whose JSON has all fields. A report lists them in its field "notices".
type Detail Notice

// Details returns the notices in the exported fields of reports, except for those that have only a text.
func Details(reports ...any) (details []Detail) {
	walk(reflect.ValueOf(reports), func(v reflect.Value) {
		n := v.Interface().(Notice)
		if (n.Kind != "" || n.Commands != nil) && !slices.ContainsFunc(details, func(d Detail) bool { return d.Text == n.Text && d.Vault == n.Vault }) {
			details = append(details, Detail(n))
		}
	})
	return details
}

// Restore gives each notice of a decoded report the data that were sent beside its text. report must be a pointer.
func Restore(report any, details []Detail) {
	if len(details) == 0 {
		return
	}
	walk(reflect.ValueOf(report), func(v reflect.Value) {
		text := v.Interface().(Notice).Text
		if i := slices.IndexFunc(details, func(d Detail) bool { return d.Text == text }); i >= 0 && v.CanSet() {
			v.Set(reflect.ValueOf(Notice(details[i])))
		}
	})
}

// WithDetails returns a value whose JSON is the object of a report with the field "notices".
func WithDetails(report any) any { return Beside(report, Details(report)) }

// Beside is [WithDetails] for a caller that has changed the result of [Details].
func Beside(report any, details []Detail) any {
	if details != nil {
		return detailed{report, details}
	}
	return report
}

type detailed struct {
	report  any
	details []Detail
}

// MarshalJSON leaves the escaping of HTML to the caller's encoder.
func (d detailed) MarshalJSON() ([]byte, error) {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(d.report); err != nil || out.Bytes()[0] != '{' {
		return out.Bytes(), err
	}
	out.Truncate(out.Len() - len("}\n"))
	out.WriteString(`,"notices":`)
	err := encoder.Encode(d.details)
	return append(out.Bytes(), '}'), err
}

// Unmarshal is [json.Unmarshal] for the JSON of [WithDetails].
func Unmarshal(data []byte, report any) error {
	err := json.Unmarshal(data, report)
	var sent struct{ Notices []Detail }
	if err == nil && bytes.Contains(data, []byte(`"notices"`)) && json.Unmarshal(data, &sent) == nil {
		Restore(report, sent.Notices)
	}
	return err
}

func walk(v reflect.Value, visit func(reflect.Value)) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		walk(v.Elem(), visit)
	case reflect.Slice:
		for i := 0; i < v.Len() && v.Type().Elem().Kind() != reflect.Uint8; i++ {
			walk(v.Index(i), visit)
		}
	case reflect.Map:
		keys := v.MapKeys()
		slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })
		for _, key := range keys {
			walk(v.MapIndex(key), visit)
		}
	case reflect.Struct:
		if v.Type() == reflect.TypeFor[Notice]() {
			visit(v)
			return
		}
		for i := range v.NumField() {
			if field := v.Type().Field(i); field.IsExported() && field.Tag.Get("json") != "-" {
				walk(v.Field(i), visit)
			}
		}
	}
}
