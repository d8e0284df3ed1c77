package main

import (
	"context"
	"slices"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/tally"
)

func TestFollowingSaysIfTheStreamIsAbsent(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newEventStore(t)
	here := []string{"--store", s.store}
	s.note(here, "events add app", s.write("input", `{"time":"2026-01-01T10:00:00Z"}`+"\n"+`{"time":"2026-03-01T10:00:00Z"}`+"\n"))
	for _, place := range [][]string{here, s.serveHere().now} {
		follow := func(stream string) (code int, out, talk string) {
			ctx, interrupt := context.WithCancel(t.Context())
			defer interrupt()
			var printed strings.Builder
			said := &onText{text: "position:", then: interrupt}
			app := &cli.App{In: strings.NewReader(""), Out: &printed, Err: said, Conf: cli.Config{Env: envOf(t)}}
			code = runApp(ctx, app, slices.Concat([]string{"events", "search", stream, "--follow"}, place))
			return code, printed.String(), said.String()
		}
		usual, _, talk := follow("app")
		s.wantCount(talk, "does not exist", 0)
		code, out, talk := follow("ap")
		s.wantCount(talk, `stream "ap" does not exist`, 1)
		if code != usual || out != "" {
			t.Errorf("following an absent stream exits with %d instead of %d, and prints %q", code, usual, out)
		}
	}
}
