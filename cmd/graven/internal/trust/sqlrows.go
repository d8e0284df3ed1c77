package trust

import (
	"fmt"
	"io"

	"graven/cmd/graven/internal/cli"
	"graven/internal/sql/proven"
)

// verifyRows verifies rows of a table that the SQL function graven_prove has made a file of, and shows them.
func verifyRows(a *cli.App, name string, file []byte, t trust, o verifyOptions) error {
	for what, text := range map[string]string{"--subject": o.subject, "--value": o.value, "--signer": o.signer, "--old": o.old, "--cosigner": o.cosigner} {
		if text != "" {
			return cli.Usage("%s is a proof of SQL rows; %s does not apply to it", name, what)
		}
	}
	if err := o.gate.refuse(name, "a proof of SQL rows"); err != nil {
		return err
	}
	r, err := proven.Verify(t.verifier.AtLeast(o.minSize), file)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	rows := []map[string]any{}
	for _, row := range r.Rows {
		one := map[string]any{}
		for i, c := range r.Columns {
			one[c.Name] = row[i]
		}
		rows = append(rows, one)
	}
	out := map[string]any{
		"ok": true, "table": r.Table, "from": r.From, "to": r.To, "between": r.Between, "time": cli.FormatTime(r.Time), "at": r.At, "origin": r.Checkpoint.Origin, "size": r.Checkpoint.Size, "root": r.Checkpoint.Root.String(), "rows": rows,
	}
	return a.Print(out, func(w io.Writer) {
		fmt.Fprintln(w, "verified")
		fmt.Fprintln(w)
		var names []string
		for _, c := range r.Columns {
			names = append(names, c.Name)
		}
		cli.PrintRows(w, names, r.Rows)
		table := cli.OneLine(proven.Quote(r.Table))
		of := "the whole table " + table
		if r.From != "" || r.To != "" {
			of = fmt.Sprintf("table %s with %s", table, cli.OneLine(r.Between))
		}
		position := fmt.Sprintf("the %d records of this checkpoint", r.Checkpoint.Size)
		if r.At > 0 {
			position = fmt.Sprintf("record %d", r.At)
		}
		shown := fmt.Sprintf("These are all %d rows of %s, as they were", len(r.Rows), of)
		if len(r.Rows) == 1 {
			shown = fmt.Sprintf("This is the only row of %s, as it was", of)
		}
		when := "at"
		if r.Within {
			when = "no later than"
		}
		fmt.Fprintf(w, "\n%s after %s of log %s.\nThat state was committed %s %s, according to the log's own clock.\nThe log has signed the checkpoint that covers these rows.\nNot proven: that the data in the rows is true, that no newer checkpoint exists, or that others were shown the same log.\n",
			shown, position, cli.OneLine(r.Checkpoint.Origin), when, cli.FormatTime(r.Time))
		if r.Within {
			fmt.Fprintln(w, "The order of versions is the log's own claim. Run `graven audit` against the log's server to check it.")
		}
	})
}
