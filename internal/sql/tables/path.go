package tables

import (
	"slices"
	"strings"

	"graven/internal/sql/sqlstate"
)

// Path is a search path: the schemas in which a name without a schema is looked up, in order.
type Path []string

// ParsePath reads the setting search_path. "$user" stands for the schema that has the user's name.
func ParsePath(setting, user string) (path Path, err error) {
	seen := map[string]bool{}
	for rest := strings.TrimSpace(setting); rest != ""; {
		name, after, ok := pathEntry(rest)
		after, more := strings.CutPrefix(strings.TrimSpace(after), ",")
		if rest = strings.TrimSpace(after); !ok || more == (rest == "") {
			return nil, sqlstate.New(sqlstate.InvalidParameter, "invalid value for parameter \"search_path\": %.100q is not a list of schema names", setting)
		}
		if name == "$user" {
			name = user
		}
		if !seen[name] {
			path, seen[name] = append(path, name), true
		}
	}
	return path, nil
}

// pathEntry reads the name at the start of a list.
func pathEntry(list string) (name, rest string, ok bool) {
	if list[0] != '"' {
		end := strings.IndexAny(list, ", \t\r\n")
		if end < 0 {
			end = len(list)
		}
		lower := func(r rune) rune {
			if 'A' <= r && r <= 'Z' {
				r += 'a' - 'A'
			}
			return r
		}
		return strings.Map(lower, list[:end]), list[end:], end > 0
	}
	for rest = list; strings.HasPrefix(rest, `"`); {
		if _, rest, ok = strings.Cut(rest[1:], `"`); !ok {
			return "", "", false
		}
	}
	return strings.ReplaceAll(list[1:len(list)-len(rest)-1], `""`, `"`), rest, true
}

// Find returns the catalogue name of the object that a name means, or "" if there is none. has tells which
// catalogue names exist. Temporary objects come first, unless the path names their schema.
func (c *Catalog) Find(path Path, schema, name string, has func(string) bool) string {
	in := func(schema string) (string, bool) {
		full := Join(schema, name)
		return full, schema != "" && has(full) && c.SchemaOf(full) == schema
	}
	if schema != "" {
		path = Path{TempAlias(schema)}
	} else if full, ok := in(Temp); ok && !slices.Contains(path, Temp) {
		return full
	}
	for _, schema := range path {
		if full, ok := in(schema); ok {
			return full
		}
	}
	return ""
}

// TempAlias returns [Temp] for the name under which the system catalogues show that schema, and any other name unchanged.
func TempAlias(schema string) string {
	if schema == Temp+"_1" {
		return Temp
	}
	return schema
}
