package data

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/client/watch"
	"graven/internal/lanes"
)

// listedChange is a change of a watch as JSON.
type listedChange struct {
	Key          string `json:"key"`
	Seq          uint64 `json:"seq"`
	N            uint64 `json:"n"`
	Op           string `json:"op"`
	ID           string `json:"value,omitempty"`
	Size         uint64 `json:"size"`
	Type         string `json:"type,omitempty"`
	Position     string `json:"position"`
	EveryVersion bool   `json:"every_version"`
}

var errListed = errors.New("the limit is reached")

// checkFollow refuses the flags of graven list that do not fit --follow, or its absence.
func checkFollow(cmd *cobra.Command, follow bool) error {
	for _, name := range []string{"at", "from", "to", "reverse", "long"} {
		if follow && cmd.Flags().Changed(name) {
			return cli.Usage("--follow cannot be used with --%s", name)
		}
	}
	if !follow && cmd.Flags().Changed("cursor") {
		return cli.Usage("--cursor requires --follow")
	}
	return cli.RefuseEmpty(cmd, "cursor")
}

// followList runs graven list --follow. Its output is not buffered.
func followList(ctx context.Context, a *cli.App, prefix []byte, cursor string, limit int, matches func(key []byte) bool) error {
	file, position, err := cli.OpenPosition(cursor)
	if err != nil {
		return err
	}
	defer file.Close()
	w, err := watch.New(prefix, position)
	if err != nil {
		return fmt.Errorf("--cursor %s: %w", cursor, err)
	}
	l := a.Listing("key", "seq", "n", "op", "value", "size", "type", "position")
	said := false
	err = target.Watch(ctx, a, w, func(ctx context.Context, from watch.Source, count watch.Proof) (bool, error) {
		changes, err := w.Next(ctx, from, count)
		if err == nil && !said && !w.EveryVersion() {
			a.Talk("note: this grant may not read history, so a key that has changed several times is printed once, with its newest version")
			said = true
		}
		for i := range changes {
			c := &changes[i]
			if !matches(c.Key) || lanes.Reserved(c.Key) && !lanes.AsksForReserved(prefix) {
				continue
			}
			if err := ctx.Err(); err != nil {
				return false, err
			}
			if err := printChange(l, c); err != nil {
				return false, err
			}
			if err := file.Save(c.Position); err != nil { // after a kill before this, the next run prints the change again
				return false, err
			}
			if limit--; limit == 0 {
				return false, errListed
			}
		}
		return len(changes) > 0, err
	})
	if errors.Is(err, errListed) {
		return nil
	}
	return err
}

func printChange(l *cli.Listing, c *watch.Change) error {
	item := listedChange{Key: cli.FormatKey(c.Key), Seq: c.Seq, N: c.N, Op: "delete", Position: c.Position, EveryVersion: c.EveryVersion}
	if c.Live {
		item.Op, item.ID, item.Size, item.Type = "put", c.Value.String(), c.Size, c.Type
	}
	return l.Print(item, func(o io.Writer) { fmt.Fprintf(o, "%d %s %s\n", c.Seq, item.Op, l.App.Key(c.Key)) },
		item.Key, item.Seq, item.N, item.Op, item.ID, item.Size, item.Type, item.Position)
}
