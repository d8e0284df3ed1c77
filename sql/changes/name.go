package changes

import (
	"regexp"
	"slices"
	"strings"
	"sync"
)

// publicSchema matches the only schema that a table's name can be qualified with.
var publicSchema = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^((?i:public)|"public")\.`) })

// FindTable returns the name of the table that text means, among all tables that existed at any time
// up to record at. An exact name comes first. Otherwise text is read as SQL reads it: "public." is
// dropped, double quotes are removed, and an unquoted name is folded to lower case. If no table ever
// had the name, found is false and name is what SQL would read.
func (d *Decoder) FindTable(at uint64, text string) (name string, found bool, err error) {
	names := readings(text)
	best := len(names)
	for at > 0 && best > 0 {
		c, err := d.catalogAt(at)
		if err != nil {
			return "", false, err
		}
		for _, def := range c.byNumber {
			if i := slices.Index(names[:best], def.Name); i >= 0 && def.object == Table {
				best = i
			}
		}
		at = max(c.first, 1) - 1
	}
	return names[min(best, len(names)-1)], best < len(names), nil
}

// readings returns the names that text can mean, from the literal one to that of SQL.
func readings(text string) []string {
	bare := publicSchema().ReplaceAllString(text, "")
	switch {
	case bare == "":
		return []string{text}
	case len(bare) > 2 && bare[0] == '"' && bare[len(bare)-1] == '"':
		return []string{text, strings.ReplaceAll(bare[1:len(bare)-1], `""`, `"`)}
	}
	return []string{text, bare, strings.ToLower(bare)}
}
