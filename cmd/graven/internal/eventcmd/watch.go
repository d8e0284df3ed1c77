package eventcmd

import (
	"context"
	"errors"
	"fmt"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/client/watch"
	"graven/internal/events/eventlog"
	"graven/internal/events/eventsearch"
)

// watch runs graven events search --follow --cursor. Its output is not buffered.
func (r *searcher) watch(ctx context.Context, cursor string) error {
	file, position, err := cli.OpenPosition(cursor)
	if err != nil {
		return err
	}
	defer file.Close()
	w, err := watch.NewEvents(r.search, position)
	if err != nil {
		return fmt.Errorf("--cursor %s: %w", cursor, err)
	}
	err = target.Watch(ctx, r.app, w.Watch, func(ctx context.Context, from watch.Source, count watch.Proof) (bool, error) {
		return w.Next(ctx, from, count, func(m *eventsearch.Match, position string) error {
			err := r.out.print(m)
			if err != nil && !errors.Is(err, errEnough) {
				return err
			}
			if unsaved := file.Save(position); unsaved != nil { // after a kill before this, the next run prints the event again
				return unsaved
			}
			return err
		})
	})
	if errors.Is(err, errEnough) {
		return nil
	}
	return eventlog.Classify(err)
}
