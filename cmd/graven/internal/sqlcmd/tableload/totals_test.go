package tableload

import (
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"graven/cmd/graven/internal/sqlcmd/tabular"
	"graven/internal/testkit/tally"
)

// surveyed returns the error for a file. A bar in text ends a line.
func surveyed(t *testing.T, text string, o tabular.Options) (refusal string) {
	text = strings.ReplaceAll(text, "|", "\n")
	file, err := tabular.Open(io.NewSectionReader(strings.NewReader(text), 0, int64(len(text))), o)
	if err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	l := &Load{file: file, opts: Options{Options: o}}
	if _, err := l.survey(t.Context()); err != nil {
		refusal = err.Error()
	}
	return refusal
}

func TestTotals(t *testing.T) {
	const (
		header = "payee,day,amount|"
		rows   = "Bakery,2024-03-01,12.50|Garage,2024-03-02,300.00|Florist,2024-03-05,40.25|"
		json   = `{"p":"a","n":12.5}|{"p":"b","n":30.25}|`
		stop   = "stop before it with --last-line "
		remove = "remove such rows, or load"
	)
	advice := regexp.MustCompile(`(stop|start|load all)[a-z ]* --\w+-line (\d+)`)
	for _, c := range []struct{ text, refusal string }{
		{header + rows + "Transactions Total,,352.75", stop + "4"},
		{header + rows + "** Kontosumme **,-,352.75||,,|Printed by Ada,,", stop + "4"},
		{header + rows + "3月合計,,352.75", stop + "4"},
		{header + rows + "March,Razem,352.75", stop + "4"},
		{header + rows + "Account total,,353", stop + "4"},
		{header + rows + "Account total,,352.76", stop + "4"},
		{header + rows + ",,352.75", stop + "4"},
		{header + rows + "Account total,,352.75|End of report", "footer"},
		{header + "Account total,,352.75|" + rows, "start after it with --first-line 3"},
		{header + rows + "A total,,352.75|" + rows + "B total,,352.75|All,,705.50", remove},
		{header + "Inn,2024-01-01,5|A total,,5|" + rows + "B total,,352.75|Grand total,,357.75", remove},
		{header + rows + "Total,,352.75|" + rows, remove},
		{"p,n|North,30|a,10|b,20|South,1201|c,1200|d,1|Net total,1231", stop + "7"},
		{"n;p|1.200,50 €;a|-200,25 €;b|1.000,25 €;Konto gesamt", stop + "3"},
		{"p\tn|a\t$1,200.50|b\t($200.25)|c\t-$1|Net total\t$999.25", stop + "4"},
		{"p;n|a;-1 200,50 kr|b;-3,25 kr|Summa;-1 203,75 kr", stop + "3"},
		{"p,count,price,amount|a,2,5,10|b,3,7,21|Order total,5,,31", stop + "3"},
		{json + `{"p":"Account total","n":42.75}`, stop + "2"},

		{"p,n|a,10.00|b,20.00|c,30.50|All,60.50", stop + "4"},
		{"p,n|a,10|b,20|All,30", stop + "3"},
		{"p,n|a,10|b,20|c,35|Fruit,65", stop + "4"},
		{"p,n|a,10.10|b,20|c,35.15|Fruit,65.25|d,7", remove},
		{json + `{"n":42.75}`, stop + "2"},
		{header + "Rent,2024-03-01,800.00|Account Total,,800.00", "line 3: this row looks like a total"},
		{header + "First,2024-03-01,500.00|Second,2024-04-01,500.00|Third,2024-05-01,1000.00|Rent,,2000.00", stop + "4"},
		{header + rows + "Account total,,400.10", "line 5: this row looks like a total"},
		{header + rows + "Everything,,352.75", "line 5: this row looks like a total"},
		{header + rows + "Petrol Total,2024-03-06,352.75", "line 5: this row looks like a total"},
		{header + ",,352.75|" + rows, "start after it with --first-line 3"},
		{"p,n|a,$1|b,$2|,$3", "line 4: this row looks like a total"},
		{"p,memo,n|a,x,8|b,y,1|Petrol Total,,9|c,,2", "line 4: this row looks like a total"},
		{"p,id,n|a,1,80|b,2,30|Petrol Total,3,110", "line 4: this row looks like a total"},
		{"p,n|a,10|b,20|Petrol Total,30", "line 4: this row looks like a total"},

		{header + rows + "Petrol Total,,60|Total Energies,2024-03-07,70", ""},
		{header + rows + "Inn,2024-03-06,352.75", ""},
		{"n,p|1,a|2,b|3,", ""},
		{"id,p,n|1,a,5|2,b,7|3,c,", ""},
		{"id,p,n|1,a,10|2,b,20|3,,30", ""},
		{"p,n|a,100.25|b,200.50|c,300.75", ""},
		{"id,p,n|1,a,1|2,b,2|3,c,3", ""},
		{"id,p,memo,n|1,a,x,7|2,b,y,9|3,Petrol Total,,50", ""},
		{"p,n|a,0|b,0|Petrol Total,0|,0", ""},
		{"p,n|a,0|b,12.75|c,12.75", ""},
		{"p,n|a,10|b,20|Summer,30", ""},
		{json + `{"p":"Total","n":7}`, ""},
	} {
		refusal := surveyed(t, c.text, tabular.Options{})
		if !strings.Contains(refusal, c.refusal) || (refusal == "") != (c.refusal == "") {
			t.Errorf("%s: the error is %q, expected %q", c.text, refusal, c.refusal)
		}
		for _, m := range advice.FindAllStringSubmatch(refusal, -1) {
			line, _ := strconv.Atoi(m[2])
			o := tabular.Options{LastLine: line}
			if m[1] == "start" {
				o = tabular.Options{FirstLine: line}
			}
			if refusal := surveyed(t, c.text, o); refusal != "" {
				t.Errorf("%s: after %q, the error is %q", c.text, m[0], refusal)
			}
		}
	}
	if refusal := surveyed(t, header+rows+"Account total,,352.75|End of report", tabular.Options{LastLine: 5}); !strings.Contains(refusal, stop+"4") {
		t.Errorf("a total above a footer that is cut off: the error is %q", refusal)
	}
}

// randomExport returns a file without a total, and a row that adds it up.
func randomExport(r *rand.Rand) (text, total string) {
	payees := strings.Split("Bakery,Garage,Inn,Florist,Grocer,Rent,Shop 24,Dentist,Petrol Total,Dim Sum House", ",")
	cents := []func() int{
		func() int { return 100 * (1 + r.IntN(9)) },
		func() int { return 1000 * (1 + r.IntN(20)) },
		func() int { return 1 + r.IntN(20000) },
		func() int { return (1 + r.IntN(20000)) * (1 - 2*r.IntN(2)) },
		func() int { return 1 + int(math.Exp(8+1.5*r.NormFloat64())) },
	}
	sums, kinds, shape := make([]int, 1+r.IntN(3)), r.Perm(len(cents)), r.IntN(8)
	line := func(payee, id, day, memo string, amount func(i int) string) string {
		cells := []string{payee}
		for i, optional := range []string{id, day, memo} {
			if shape>>i&1 == 1 {
				cells = append(cells, optional)
			}
		}
		for i := range sums {
			cells = append(cells, amount(i))
		}
		return strings.Join(cells, ",") + "|"
	}
	text = line("payee", "id", "day", "memo", func(i int) string { return "abc"[i : i+1] })
	for id := range 3 + r.IntN(1<<r.IntN(7)) {
		text += line(payees[r.IntN(len(payees))], fmt.Sprint(id+1), "2024-03-14", "card"[:4*r.IntN(2)], func(i int) string {
			n := cents[kinds[i]]()
			sums[i] += n
			return fmt.Sprint(float64(n) / 100)
		})
	}
	return text, line("LABEL", "", "", "", func(i int) string { return fmt.Sprint(float64(sums[i]) / 100) })
}

func TestTotalsInGeneratedFiles(t *testing.T) {
	tally.FromCI(t)
	files, r := tally.Cases(1000, 1000, 50000), rand.New(rand.NewPCG(tally.Seed(1), 2))
	doubted, missed := 0, map[string]int{}
	for range files {
		text, total := randomExport(r)
		if refusal := surveyed(t, text, tabular.Options{}); refusal != "" {
			// A row whose figures happen to add up can be told from a total only by its date, and if its label is ordinary.
			if doubted++; strings.Contains(text, ",day,") && !strings.Contains(text, "Total") {
				t.Errorf("%.300s: %s", text, refusal)
			}
		}
		for _, label := range []string{"Account Total", "Fruit"} {
			if surveyed(t, text+strings.Replace(total, "LABEL", label, 1), tabular.Options{}) == "" {
				missed[label]++
			}
		}
	}
	t.Logf("of %d files, %d are doubted without a total; missed totals: %v", files, doubted, missed)
	if doubted > files/100 || missed["Account Total"] > 0 || missed["Fruit"] > files/10 {
		t.Error("too many rows are misjudged")
	}
}
