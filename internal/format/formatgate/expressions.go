package formatgate

// Definitions store SQL as text, which raises no version. An older release fails on text that its dialect lacks.

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"graven/record"
)

// definition has the members of a table, a column, a domain or a view that hold SQL (docs/format.md §19.3).
type definition struct {
	Name, Type               string
	Default, Computed, Query string
	Columns                  []definition
	Checks                   []struct{ Check string }
	Indexes                  []struct {
		Where string
		Keys  []struct{ Key string }
	}
}

// expression is SQL text, with the names of the types that its literals may get from their place.
type expression struct{ text, types string }

func (d *definition) expressions() []expression {
	list := []expression{{d.Default, d.Type}, {d.Query, ""}}
	overColumns := func(text, types string) {
		words := word.FindAllString(strings.ToLower(text), -1)
		for _, c := range d.Columns {
			if slices.Contains(words, c.Name) || strings.Contains(text, `"`+c.Name+`"`) {
				types += " " + c.Type
			}
		}
		list = append(list, expression{text, types})
	}
	for _, c := range d.Columns {
		list = append(list, expression{c.Default, c.Type})
		if c.Computed != "" {
			overColumns(c.Computed, c.Type)
		}
	}
	for _, c := range d.Checks {
		overColumns(c.Check, d.Type)
	}
	for _, x := range d.Indexes {
		overColumns(x.Where, "")
		for _, k := range x.Keys {
			overColumns(k.Key, "")
		}
	}
	return list
}

// expressionThat marks a definition with an expression that passes a test.
func expressionThat(test func(expression) bool, unsure bool) *Mark {
	return &Mark{Space: record.SpaceSQL, Prefix: "/", Except: "/counter ", Unsure: unsure, Test: func(value []byte) bool {
		var d definition
		_ = json.Unmarshal(value, &d) // the columns of a view are only names, and the other members are still read
		return slices.ContainsFunc(d.expressions(), test)
	}}
}

var (
	word       = regexp.MustCompile(`[\pL\pN_$]+`)
	quoted     = regexp.MustCompile(`'[^']*'|"[^"]*"`)
	systemTime = regexp.MustCompile(`(?i)\bfor\s+system_time\b`)
	// plain matches what every release evaluates: a name, a constant, a sequence or the time.
	plain = regexp.MustCompile(`^(-?[\w.]*|'[^']*'|nextval\('[^']*'(::regclass)?\)|now\(\))$`)

	// specialValues are the literals of version 3, alone or in an array, with the types for which they are new.
	specialValues = []struct{ literal, types *regexp.Regexp }{
		{literal(`nan`), regexp.MustCompile(`(?i)\b(numeric|decimal|real|double|float[48]?)\b`)},
		{literal(`[-+]?inf(inity)?`), regexp.MustCompile(`(?i)\b(numeric|decimal|date|timestamp(tz)?|interval)\b`)},
		{literal(`\d{5,}-\d+-\d[^']*|\d+-\d+-\d[^']* bc`), regexp.MustCompile(`(?i)\b(date|timestamp(tz)?)\b`)},
	}
)

func literal(pattern string) *regexp.Regexp {
	return regexp.MustCompile(`(?i)['{,][\s"]*(` + pattern + `)[\s"]*['},]`)
}

// needsDialectOf030 reports whether an expression has FOR SYSTEM_TIME, or a special value along with one of its types.
func needsDialectOf030(e expression) bool {
	code := quoted.ReplaceAllString(e.text, " ")
	for _, v := range specialValues {
		if v.literal.MatchString(e.text) && v.types.MatchString(code+" "+e.types) {
			return true
		}
	}
	return systemTime.MatchString(code)
}

func isNotPlain(e expression) bool { return !plain.MatchString(e.text) }
