package ingestcmd

import (
	"fmt"
	"io"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/internal/ingest"
	"graven/internal/ingest/immudb"
)

// shownFindings is how many entries the text names for each outcome.
const shownFindings = 10

var immudbOutcomes = []struct {
	outcome immudb.Outcome
	label   string
}{
	{immudb.Value, "values"},
	{immudb.Delete, "deletes"},
	{immudb.Reference, "references"},
	{immudb.SetMember, "members of sorted sets"},
	{immudb.Document, "documents"},
	{immudb.Definition, "definitions of tables, columns and primary keys"},
	{immudb.Row, "rows"},
	{immudb.RowDelete, "deletes of rows"},
	{immudb.IndexEntry, "entries of secondary indexes, which only repeat rows"},
	{immudb.Expiring, "will expire in the source, but stay in the vault"},
	{immudb.Unindexed, "not indexed in the source, so stored under another key"},
	{immudb.Moved, "too long or reserved, so stored under another key"},
	{immudb.Overwritten, "replaced a value that did not come from this source"},
	{immudb.Expired, "expired in the source: only the hash of the value arrived"},
	{immudb.Truncated, "truncated in the source: only the hash of the value arrived"},
	{immudb.NotRecreated, "other definitions, which were not recreated"},
	{immudb.Unreadable, "NOT IMPORTED: immudb's REST API cannot send the value"},
	{immudb.Unsupported, "NOT IMPORTED: unsupported, so kept only as evidence"},
}

// printImmudbReport prints the report, and fails if the source has data that the vault lacks.
func printImmudbReport(a *cli.App, r *immudb.Report) error {
	err := a.Print(r, func(w io.Writer) {
		fmt.Fprintf(w, "Imported %s from %s.\n", cli.CountOf(r.Transactions, "transaction"), cli.OneLine(r.Source))
		fmt.Fprintf(w, "The hash chain leads to the server's state %s.\n", r.State)
		if r.Resumed != nil {
			fmt.Fprintf(w, "It continues the earlier import, which had reached transaction %d.\n", r.Resumed.Tx)
		}
		switch {
		case r.SavedState == nil:
			fmt.Fprintln(w, "No saved state was given, so this check shows only self-consistency: a history that was rewritten\n"+
				"as a whole before its import would pass. To rule that out, give a state that you saved earlier with --state.")
		case r.SavedState.Tx < r.State.Tx:
			fmt.Fprintf(w, "It matches your saved state at transaction %d. For later transactions, the check shows only self-consistency.\n", r.SavedState.Tx)
		default:
			fmt.Fprintln(w, "It matches your saved state.")
		}
		if len(r.Tables) > 0 {
			fmt.Fprintf(w, "Tables, with their rows checked against the chain: %s\n", cli.OneLine(strings.Join(r.Tables, ", ")))
		}
		printImmudbCounts(w, r)
	})
	if err == nil && r.Lost() > 0 {
		err = ingest.Errorf(nil, "Everything else was imported. \"graven manual ingest-immudb\" explains the report.",
			"the import is incomplete: the vault lacks %d of the source's entries", r.Lost())
	}
	return err
}

func printImmudbCounts(w io.Writer, r *immudb.Report) {
	if len(r.Totals) > 0 {
		fmt.Fprintf(w, "\n%9s %9s\n", "this run", "all runs")
	}
	for _, row := range immudbOutcomes {
		if r.Totals[row.outcome] == 0 {
			continue
		}
		fmt.Fprintf(w, "%9d %9d  %s\n", r.Entries[row.outcome], r.Totals[row.outcome], row.label)
		var shown uint64
		for _, f := range r.Findings {
			if f.Outcome != row.outcome || shown == shownFindings {
				continue
			}
			line := fmt.Sprintf("transaction %d: %s", f.Tx, cli.Shortened(f.What))
			if shown++; f.Detail != "" {
				line += " (" + f.Detail + ")"
			}
			fmt.Fprintf(w, "%23s%s\n", "", cli.OneLine(line))
		}
		if more := r.Entries[row.outcome] - shown; shown > 0 && more > 0 {
			fmt.Fprintf(w, "%23sand %d more\n", "", more)
		}
	}
}
