package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/formatgate"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/format/record/stamping"
	"graven/internal/server/safeguards"
	"graven/internal/testkit/vaulttest"
)

// docsTable is a table of the manual whose rows follow from the source. The source gives the first cells of each row.
// If the table has more columns, those are written by hand, and stay with the row that has the same first cell.
type docsTable struct {
	page   string
	header string // the start of the table's first line
	rows   [][]string
}

// regenerate returns the page with the table's rows replaced. It fails if a row is incomplete.
func (d docsTable) regenerate(page string) (string, error) {
	at := regexp.MustCompile(`(?m)^(` + regexp.QuoteMeta(d.header) + `.*)\n\|[-:|]+\n((?:\|.*\n)*)`).FindStringSubmatchIndex(page)
	if at == nil {
		return "", fmt.Errorf("no table begins with %q", d.header)
	}
	columns := len(docsCells(page[at[2]:at[3]]))
	written := map[string][]string{}
	for line := range strings.Lines(page[at[4]:at[5]]) {
		cells := docsCells(line)
		written[cells[0]] = cells
	}
	var table strings.Builder
	for _, row := range d.rows {
		if len(row) < columns {
			old := written[row[0]]
			if len(old) != columns || slices.Contains(old[len(row):], "") {
				return "", fmt.Errorf("write the last %d cells of the row %s by hand", columns-len(row), row[0])
			}
			row = slices.Concat(row, old[len(row):])
		}
		fmt.Fprintln(&table, strings.ReplaceAll("| "+strings.Join(row, " | ")+" |", "|  |", "| |"))
	}
	return page[:at[4]] + table.String() + page[at[5]:], nil
}

func docsCells(line string) []string {
	cells := strings.Split(strings.Trim(line, "|\n"), "|")
	for i := range cells {
		cells[i] = strings.TrimSpace(cells[i])
	}
	return cells
}

func docsCode(text string) string { return "`" + text + "`" }

func docsSentence(text string) string { return strings.ToUpper(text[:1]) + text[1:] }

func docsCount(n int) string {
	text := strconv.Itoa(n)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

// commandRows lists the commands in the order of "graven help commands", each with its own flags.
func commandRows(root *cobra.Command) (rows [][]string) {
	var add func(cmd *cobra.Command)
	add = func(cmd *cobra.Command) {
		var flags []string
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if !f.Hidden && f.Name != "help" {
				flags = append(flags, docsCode("--"+f.Name))
			}
		})
		rows = append(rows, []string{docsCode(strings.TrimPrefix(cmd.CommandPath(), "graven ")), cmd.Short, strings.Join(flags, " ")})
		for _, sub := range cmd.Commands() {
			if sub.IsAvailableCommand() {
				add(sub)
			}
		}
	}
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	for _, group := range commandGroups {
		for name := range strings.FieldsSeq(group.names) {
			cmd, _, err := root.Find([]string{name})
			cli.Must(err)
			add(cmd)
		}
	}
	return rows
}

func globalFlagRows(root *cobra.Command) (rows [][]string) {
	root.PersistentFlags().VisitAll(func(f *pflag.Flag) {
		if f.Hidden || f.Name == "help" {
			return
		}
		var setting string
		if name := strings.Replace(f.Name, "vkey", "log-key", 1); slices.Contains(cli.Settings, name) {
			setting = docsCode(name)
		}
		_, usage := pflag.UnquoteUsage(f)
		rows = append(rows, []string{docsCode("--" + f.Name), setting, docsSentence(usage)})
	})
	return rows
}

func exitCodeRows() (rows [][]string) {
	for _, match := range regexp.MustCompile(`(?m)^  (\d+) +(.*)$`).FindAllStringSubmatch(exitCodesHelp, -1) {
		rows = append(rows, []string{match[1], docsSentence(match[2])})
	}
	return rows
}

func featureRows() (rows [][]string) {
	for _, f := range formatgate.Table {
		rows = append(rows, []string{docsCode(f.Name), string(f.Since), docsSentence(f.What)})
	}
	return rows
}

func safeguardRows() (rows [][]string) {
	for _, k := range safeguards.Kinds() {
		rows = append(rows, []string{docsCode(k.Name), k.Title})
	}
	return rows
}

func limitRows() [][]string {
	return [][]string{
		{"A key", docsCount(record.MaxKey) + " bytes"},
		{"An actor's name, or an idempotency id", docsCount(record.MaxName) + " bytes"},
		{"A reason", docsCount(record.MaxReason) + " bytes"},
		{"The ops of a transaction", docsCount(record.MaxOps)},
		{"The small values of a transaction", docsCount(vault.MaxInline>>20) + " MiB"},
		{"The events of one call of a library", docsCount(events.MaxAppendEvents)},
		{"A proof", docsCount(proof.MaxFile>>20) + " MiB"},
		{"The files in a vault's backup", docsCount(vaultdir.MaxBackupFiles)},
		{"The witnesses of a vault", docsCount(proof.MaxWitnesses)},
		{"The time-stamp authorities of a vault", docsCount(stamping.MaxAuthorities)},
	}
}

// TestDocsGoldenTables fails if a table of the manual differs from the source. With -update, it writes the tables.
func TestDocsGoldenTables(t *testing.T) {
	root := rootCommand(&cli.App{})
	for _, table := range []docsTable{
		{"reference/commands.md", "| command | purpose |", commandRows(root)},
		{"reference/commands.md", "| code | meaning |", exitCodeRows()},
		{"reference/settings.md", "| flag | setting |", globalFlagRows(root)},
		{"reference/compatibility.md", "| feature | since |", featureRows()},
		{"operate/monitoring.md", "| `kind` | title |", safeguardRows()},
		{"start/limits.md", "| what | limit |", limitRows()},
	} {
		page := docsPage(t, "docs/"+table.page)
		fresh, err := table.regenerate(page)
		switch {
		case err != nil:
			t.Errorf("%s: %v", table.page, err)
		case *vaulttest.Update:
			cli.Must(os.WriteFile(filepath.Join(docsRoot(t), "docs", table.page), []byte(fresh), 0o644))
		case fresh != page:
			t.Errorf("%s: the table %q is stale; run: go test ./cmd/graven -run GoldenTables -update", table.page, table.header)
		}
	}
}

func TestDocsTableKeepsWrittenCells(t *testing.T) {
	t.Parallel()
	const head = "text\n\n| name | size | note |\n|---|---:|---|\n"
	table := docsTable{header: "| name |", rows: [][]string{{"b", "2"}, {"a", "9"}}}
	got, err := table.regenerate(head + "| a | 1 | first |\n| gone | 3 | third |\n| b | 2 | second |\n\nmore\n")
	if want := head + "| b | 2 | second |\n| a | 9 | first |\n\nmore\n"; err != nil || got != want {
		t.Errorf("got %q, %v; expected %q", got, err, want)
	}
	for _, bad := range []string{"no table\n", head + "| a | 9 | first |\n", head + "| a | 9 | first |\n| b | 2 | |\n"} {
		if got, err := table.regenerate(bad); err == nil {
			t.Errorf("%q: got %q, expected an error", bad, got)
		}
	}
}
