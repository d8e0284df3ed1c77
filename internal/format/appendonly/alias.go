package appendonly

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
)

// These read a query that only selects columns, whose names need no quotation marks. A view stores a query with a
// star as a subquery.
var (
	quotedWord  = regexp.MustCompile(`"([a-z_][a-z0-9_]*)"`)
	plainSelect = regexp.MustCompile(`^(?:table|select\s+([\w.,*\s]+?)\s+from)\s+(?:(?:public\.)?([\w.]+)|\(([^()]+)\) as \w+)$`)
	plainItem   = regexp.MustCompile(`^(?:\w+\.)*(\w+|\*)(?:\s+as\s+(\w+))?$`)
)

// isAlias reports whether a view shows all rows of t, with columns under their own names. Such a view keeps programs
// working after a rename.
func isAlias(doc []byte, t *Table) bool {
	var view struct {
		Query   string
		Columns []string
		Sources []struct {
			Table int64
			Had   []Column
		}
	}
	if json.Unmarshal(doc, &view) != nil {
		return false
	}
	for _, source := range view.Sources {
		own := source.Table == t.Number || slices.Contains(t.Earlier, source.Table)
		same := func(a, b Column) bool { return a.Name == b.Name && a.Number == b.Number }
		if !own || !slices.EqualFunc(source.Had, t.Columns[:min(len(source.Had), len(t.Columns))], same) {
			return false
		}
	}
	names := selected(strings.ToLower(quotedWord.ReplaceAllString(view.Query, "$1")), t)
	return names != nil && slices.Equal(view.Columns, names[:min(len(names), len(view.Columns))])
}

// selected returns the columns of t that a query selects, or nil if it does anything else.
func selected(text string, t *Table) (names []string) {
	var columns []string
	query := plainSelect.FindStringSubmatch(strings.TrimSpace(text))
	switch {
	case query == nil:
		return nil
	case query[2] == t.Name:
		for _, c := range t.Columns {
			columns = append(columns, c.Name)
		}
	default:
		columns = selected(query[3], t)
	}
	for text := range strings.SplitSeq(cmp.Or(query[1], "*"), ",") {
		switch item := plainItem.FindStringSubmatch(strings.TrimSpace(text)); {
		case item != nil && item[1] == "*":
			names = append(names, columns...)
		case item != nil && slices.Contains(columns, item[1]) && cmp.Or(item[2], item[1]) == item[1]:
			names = append(names, item[1])
		default:
			return nil
		}
	}
	return names
}
