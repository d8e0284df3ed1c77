package data

import (
	"cmp"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
)

func historyCommand(a *cli.App) *cobra.Command {
	var at string
	var limit int
	cmd := &cobra.Command{
		Use:   "history KEY [--at AT] [--limit N]",
		Short: "List the versions of a key, newest first",
		Long: "List the versions of a key, including deletions, with who wrote them, when and why. To read an earlier\n" +
			"version, pass its record number to \"graven get KEY --at\"." +
			cli.Details +
			"A terminal gets a table with a header. In a pipe or a file, the columns are the seq of the record\n" +
			"that wrote the version, the version number, the size, the record's time, the value's id (its\n" +
			"SHA-256 hash) or the word \"deleted\", and the actor, if the record names one. For an encrypted value,\n" +
			"the size and the id are those of its ciphertext.\n\n" +
			"If the write has a reason, the line ends with \"reason:\" and the quoted text. Before that,\n" +
			"\"claims to act for:\" names the person for whom the actor says it wrote.",
		Example:     "  graven history notes/today\n  graven get notes/today --at 17   # the value that record 17 wrote",
		Annotations: cli.CSVAnnotation(),
		Args:        cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			key, err := cli.ParseKey(argv[0])
			if err != nil {
				return err
			}
			if limit < 0 {
				return cli.Usage("limit %d: expected at least 0", limit)
			}
			l := a.Listing("key", "seq", "n", "time", "actor", "deleted", "value", "size", "type").
				Titled("RECORD", "VERSION", "TIME (UTC)", "SIZE", "SHA-256", "STATE", "ACTOR", "REASON")
			notes := &goneNotes{a: a, table: l.Table}
			defer notes.end()
			return l.End(target.WithKeyValuesAt(cmd.Context(), a, at, func(_ target.Ledger, w target.View) error {
				n, authors := 0, &authors{a: a, view: w}
				for e, err := range target.NewestVersions(w, key, limit) {
					if err == nil {
						err = cmd.Context().Err()
					}
					if err == nil {
						err = printVersion(l, w, e, authors, notes)
					}
					if err != nil {
						return err
					}
					if n++; n == limit {
						return nil
					}
				}
				return nil
			}))
		},
	}
	cli.AtFlag(cmd, &at)
	cmd.Flags().IntVar(&limit, "limit", 0, "show at most this many versions (0 for all)")
	return cmd
}

// printVersion prints one version of a key. The actor and the reason are last, so that the other columns keep their places.
func printVersion(l *cli.Listing, w target.View, e ledger.Entry, authors *authors, notes *goneNotes) error {
	item, r, err := describeWithRecord(w, e)
	var tx *record.Tx
	if r != nil {
		tx, err = r.transaction()
	}
	if err != nil {
		return err
	}
	var actor *string // nil: the reader may not see the record
	who, name := "", ""
	if tx != nil {
		actor, name = &tx.Actor, tx.Actor
	}
	if r != nil {
		r.Seq = e.Seq // in a lane, the view knows an unmerged record by its provisional number
	}
	why := r.reason(l.App)
	if name != "" || why != (shownReason{}) {
		who = "  " + cli.OneLine(cli.FormatActor(name)) + why.labelled("  ")
	}
	if words := why.words(); words != "" && l.App.CSV() { // scripts rely on its columns
		l.App.Talk("note: record %d has the reason %s", e.Seq, words)
	}
	cell := actorCell(l.App, name)
	if words := why.claimWords(); words != "" {
		if cell = fmt.Sprintf("%s (%s %s)", cmp.Or(cell, cli.FormatActor(name)), claimLabel, words); l.App.CSV() {
			l.App.Talk("note: the actor of record %d %s %s", e.Seq, claimLabel, words)
		}
	}
	origin := authors.of(e, tx)
	if l.Table != nil {
		if !e.Live {
			return l.Table.Add(e.Seq, e.N, item.at, nil, nil, "deleted", cell, why.words())
		}
		hash, state := notes.hashAndState(w, e, notes.add(l.App.Key(e.Key), e.Seq, whereabouts(w.LocateEntry(e))))
		return l.Table.Add(e.Seq, e.N, item.at, cli.ByteCount(e.Size), hash, state, cell, why.words())
	}
	if !e.Live {
		out := map[string]any{"key": item.Key, "seq": item.Seq, "n": item.N, "time": item.Time, "deleted": true}
		if actor != nil {
			out["actor"] = actor
		}
		if origin != nil {
			out["origin"] = origin
		}
		for name, text := range map[string]string{
			"reason": why.Text, "reason_missing": why.Missing, "claimed_actor": why.ClaimedActor, "claimed_actor_missing": why.ClaimedActorMissing,
		} {
			if text != "" {
				out[name] = text
			}
		}
		if item.Provisional {
			out["provisional"] = true
		}
		return l.Print(out, func(o io.Writer) {
			fmt.Fprintf(o, "%-8d %-4d %10s  %s  deleted%s\n", item.Seq, item.N, "-", item.when(), who)
		}, item.Key, item.Seq, item.N, item.Time, name, true)
	}
	item.Where = notes.add(item.Key, e.Seq, whereabouts(w.LocateEntry(e)))
	out := struct {
		listed
		Actor  *string     `json:"actor,omitempty"`
		Origin *laneAuthor `json:"origin,omitempty"`
		shownReason
	}{item, actor, origin, why}
	return l.Print(out, func(o io.Writer) {
		fmt.Fprintf(o, "%-8d %-4d %10d  %s  %s%s\n", item.Seq, item.N, item.Size, item.when(), item.ID, who)
	}, item.Key, item.Seq, item.N, item.Time, name, false, item.ID, item.Size, item.Type)
}

// actorCell is an actor's name in a table, where a record without one has an empty cell.
func actorCell(a *cli.App, name string) string {
	if name == "" {
		return ""
	}
	if a.Key([]byte(name)) == name {
		return keyWords(a, []byte(name))
	}
	return cli.FormatActor(name)
}
