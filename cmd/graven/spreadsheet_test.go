package main

import (
	"encoding/json"
	"encoding/xml"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/kballard/go-shellquote"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/tally"
)

// A sheetCell is what LibreOffice has made of a cell.
type sheetCell struct {
	Type     string   `xml:"urn:oasis:names:tc:opendocument:xmlns:office:1.0 value-type,attr"`
	Value    float64  `xml:"value,attr"`
	Formula  string   `xml:"formula,attr"`
	Repeated int      `xml:"number-columns-repeated,attr"`
	Text     []string `xml:"p"`
}

// openInCalc has LibreOffice import CSV files as eagerly as it can: it trims blanks, detects dates and other special
// numbers, and evaluates formulas.
func openInCalc(t *testing.T, files map[string]string) map[string][][]sheetCell {
	dir := t.TempDir()
	words := []string{
		"-env:UserInstallation=file://" + filepath.ToSlash(dir) + "/profile", "--headless", "--convert-to", "fods",
		"--infilter=CSV:44,34,76,1,,1033,false,true,false,false,true,-1,true",
	}
	for name, content := range files {
		cli.Must(os.WriteFile(filepath.Join(dir, name+".csv"), []byte(content), 0o600))
		words = append(words, name+".csv")
	}
	cmd := exec.Command("soffice", words...)
	cmd.Dir = dir
	said, err := cmd.CombinedOutput()
	sheets := map[string][][]sheetCell{}
	for name := range files {
		var sheet struct {
			Rows []struct {
				Cells []sheetCell `xml:"table-cell"`
			} `xml:"body>spreadsheet>table>table-row"`
		}
		document, readErr := os.ReadFile(filepath.Join(dir, name+".fods"))
		if err != nil || readErr != nil {
			t.Fatalf("LibreOffice did not convert %s: %v, %v\n%s", name, err, readErr, said)
		}
		cli.Must(xml.Unmarshal(document, &sheet))
		for _, row := range sheet.Rows {
			var cells []sheetCell
			for _, c := range row.Cells {
				cells = append(cells, slices.Repeat([]sheetCell{c}, max(c.Repeated, 1))...)
			}
			sheets[name] = append(sheets[name], cells)
		}
	}
	return sheets
}

// followOrdersRecipe runs the commands of the recipe that write to the vault.
func followOrdersRecipe(s scratchStore) {
	page, err := os.ReadFile("../../docs/recipes/orders.md")
	cli.Must(err)
	steps := regexp.MustCompile(`(?m)^\$ graven ((?:retention|shred|sql "INSERT|sql "UPDATE customers).*)$|(?s:<<'END'\n(.*?)\nEND\n)`)
	for _, m := range steps.FindAllStringSubmatch(string(page), -1) {
		words := []string{"sql", m[2]}
		if m[2] == "" {
			words, err = shellquote.Split(m[1])
			cli.Must(err)
		}
		s.ok("", words...)
	}
}

// formulas are evaluated, and lookalikes become other values, unless something protects them.
var (
	formulas   = []string{"=1+1", `=HYPERLINK("x";"y")`, "=SUM(D2:D3)"}
	lookalikes = []string{
		"007", "1e5", "-4", "+4", "4-", "(4)", ".5", "1,000", "50%", "$5", "1 1/2", "12345678901234567890", "TRUE", "false",
		"2024-01-02", "2024-01-02T10:00:00", "1/2", "12:30", "5 PM", "Jan 5", "MARCH 2024", "Mon Jan 5 2024",
	}
	otherTexts = []string{" =1+1", "@SUM(1)", "-1+1", "\t=1+1", "\u00a0=1+1", "＝1+1", "'=1+1", "a,=1+1", "a;=1+1", "a\n=1+1", `a",=1+1`, "#N/A", "Müller", "12 Main Street"}
)

func TestSpreadsheetReadsThePackage(t *testing.T) {
	tally.FromCI(t)
	if _, err := exec.LookPath("soffice"); err != nil {
		t.Skip("it needs LibreOffice Calc, which .ci/install-spreadsheet installs")
	}
	t.Parallel()
	s := newScratchStore(t)
	followOrdersRecipe(s)
	export := func(flags ...string) map[string][]byte {
		dir := t.TempDir()
		s.ok("", append([]string{"export", dir, "--audit-package"}, flags...)...)
		return filesIn(dir)
	}
	sumInSQL := func(query string) float64 {
		var row struct{ Sum json.Number }
		cli.Must(json.Unmarshal([]byte(s.ok("", "sql", "-o", "json", query)), &row))
		sum, err := strconv.ParseFloat(row.Sum.String(), 64)
		cli.Must(err)
		return sum
	}
	books, total := string(export("--table", "orders")["tables/2-orders.csv"]), sumInSQL("SELECT sum(total) FROM orders")
	if !strings.Contains(books, "refund") {
		t.Fatalf("the recipe's orders have no refund:\n%s", books)
	}

	texts, unprotected := slices.Concat(formulas, lookalikes, otherTexts), ""
	s.ok("", "sql", `CREATE TABLE notes (id int PRIMARY KEY, "=1+1" text, small float8, day date)`)
	for i, text := range texts {
		s.ok("", "sql", fmt.Sprintf("INSERT INTO notes VALUES (%d, '%s', -1e-7, '2024-01-02')", i, strings.ReplaceAll(text, "'", "''")))
		if !strings.ContainsAny(text, "\t\n") {
			s.ok("x", "put", "--actor="+text, "--", text)
		}
		unprotected += `"` + strings.ReplaceAll(text, `"`, `""`) + "\"\n"
	}
	s.ok("", "sql", "INSERT INTO notes VALUES (98, 'a', '-Infinity', '-infinity'), (99, 'a', 'NaN', NULL)")
	all := export()
	sum := func(column string, rows int) string { return fmt.Sprintf("=SUM(%s2:%[1]s%d)\n", column, rows) }
	notes := string(all["tables/3-notes.csv"])
	sheets := openInCalc(t, map[string]string{
		"books":       books + sum("D", strings.Count(books, "\n")),
		"notes":       notes + sum("C", 1+len(texts)+2),
		"trail":       string(all["trail.csv"]),
		"unprotected": unprotected,
	})

	takeSum := func(name string, expected float64) {
		last := len(sheets[name]) - 1
		if got := sheets[name][last][0]; got.Formula == "" || fmt.Sprintf("%.10g", got.Value) != fmt.Sprintf("%.10g", expected) {
			t.Errorf("the spreadsheet sums the %s to %+v, but SQL to %v", name, got, expected)
		}
		sheets[name] = sheets[name][:last]
	}
	takeSum("books", total)
	takeSum("notes", sumInSQL("SELECT sum(small) FROM notes WHERE id < 98"))
	for _, name := range []string{"books", "notes", "trail"} {
		for _, c := range slices.Concat(sheets[name]...) {
			if c.Formula != "" {
				t.Errorf("the spreadsheet evaluates %s in the %s", c.Formula, name)
			}
		}
	}
	for i, text := range texts {
		if row := sheets["notes"][1+i]; row[1].Type != "string" || row[3].Type != "date" {
			t.Errorf("the row with the text %q becomes %+v", text, row)
		}
		control := sheets["unprotected"][i][0]
		if slices.Contains(formulas, text) && control.Formula == "" || slices.Contains(lookalikes, text) && control.Type == "string" {
			t.Errorf("even without protection, %q becomes %+v, so this test cannot see a fault", text, control)
		}
	}
	const actor, key = 3, 8
	for _, row := range sheets["trail"] {
		if row[actor].Type != "string" && row[actor].Type != "" || row[key].Type != "string" && row[key].Type != "" {
			t.Errorf("in the trail, an actor and a key become %+v and %+v", row[actor], row[key])
		}
	}
}
