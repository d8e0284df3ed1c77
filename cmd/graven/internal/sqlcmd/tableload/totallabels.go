package tableload

import (
	"regexp"
	"slices"
	"strings"

	"graven/cmd/graven/internal/sqlcmd/tabular"
	"graven/internal/util/lazy"
)

const (
	totalWords = `(grand |sub)?totals?|sum|(zwischen)?summe|gesamt(summe|ergebnis)?|totale|totaal|somme|suma|итого|合计|合計`
	// These count only together with the figures.
	moreTotalWords = `grandtotal|overall|\pL*summen?|\pL*gesamt\pL*|(teil)?ergebnis|zusammen|totaux|(sub)?total(es?|i|t)|totais|\pL*totaal|soma|somma|` +
		`(del)?summa|i alt|yhteensä|kokku|razem|ogółem|łącznie|celkem|součet|spolu|összesen|végösszeg|ukupno|skupaj|toplam|jumlah|tổng|` +
		`итог|всего|сумма|разом|всього|общо|σύνολο|συνολο|סה["״]כ|(ال)?مجموع|(ال)?إجمالي|कुल|σ|∑`
	// These count only as the whole label, and together with the figures.
	wholeTotalWords = `all|alle|everything|together|combined|net|tous|todos`
	// These scripts have no spaces between words.
	joinedTotalWords = `[合总總総小集][计計]|汇总|[합총소]계|รวม`
)

var (
	totalLabel    = lazy.Regexp(`(?i)^(` + totalWords + `):?$`)
	totalPrefix   = lazy.Regexp(`(?i)^(` + totalWords + `)(:| |$)`)
	totalAnywhere = lazy.Regexp(`(?i)(^|\PL)(` + totalWords + `|` + moreTotalWords + `)(\PL|$)|^(` + wholeTotalWords + `):?$|` + joinedTotalWords)
	footnote      = regexp.MustCompile(`(?i)^(sources?|quellen?|notes?|stand): \S`)
	// After another word, "sum" usually means an amount, as in "lump sum".
	ordinarySum = regexp.MustCompile(`(?i)\pL[ -]sum\b`)
)

// saysTotal reports whether any label in a row has a word for a total.
func saysTotal(row tabular.Row) bool {
	const longest = 120
	return slices.ContainsFunc(row.Cells, func(c tabular.Cell) bool {
		return c.Kind != tabular.Nested && len(c.Text) <= longest && totalAnywhere().MatchString(ordinarySum.ReplaceAllString(c.Text, ""))
	})
}

func firstText(row tabular.Row) string {
	for _, c := range row.Cells {
		if text := strings.TrimSpace(c.Text); text != "" {
			return text
		}
	}
	return ""
}

// isFootnote reports whether a row of several columns has nothing but a text such as "Source: census".
func isFootnote(row tabular.Row) bool {
	return len(row.Cells) > 1 && footnote.MatchString(row.Cells[0].Text) && firstText(tabular.Row{Cells: row.Cells[1:]}) == ""
}
