package target

import (
	"context"
	"errors"
	"net/http"
	"strconv"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/wire/errkind"
	"graven/internal/wire/paging"
)

const (
	consistencyHeader = "Graven-Consistency"
	eventual          = "eventual"
)

// headerKey is the context key of an [http.Header] that [roundTripper] sets in each request.
type headerKey struct{}

// wantingComplete makes a node catch up with all of its groups before it lists anything, or else refuse.
func wantingComplete(ctx context.Context) context.Context {
	return context.WithValue(ctx, headerKey{}, http.Header{errkind.CompleteHeader: {"true"}})
}

// acceptingStale makes a node answer with what it has, whatever the settings say.
func acceptingStale(ctx context.Context) context.Context {
	return context.WithValue(ctx, headerKey{}, http.Header{consistencyHeader: {eventual}})
}

// Following says that reads are those of a feed, which has seen all events up to a record. A server then records them together.
func Following(ctx context.Context, after uint64) context.Context {
	return context.WithValue(ctx, headerKey{}, http.Header{paging.FeedHeader: {strconv.FormatUint(after, 10)}})
}

// demandsFreshness reports whether the user has stated a consistency that a node may fail to reach.
func demandsFreshness(a *cli.App) bool {
	return a.Conf.Consistency != "" && a.Conf.Consistency != eventual
}

// behindError returns the error for an answer that may be stale, or nil if the user has asked for such an answer.
func behindError(a *cli.App, text string) error {
	if a.Conf.Consistency == eventual {
		return nil
	}
	return cli.WithHint(&AnsweredError{text, base.ErrBusy}, "Run the command again later, or against another node. To accept what this node has, pass --consistency eventual.")
}

// WithClusterStatus reads the status of the cluster into status after the node has caught up, and calls use. If the node
// cannot catch up, use gets what it knows, and the error says so.
func WithClusterStatus(ctx context.Context, a *cli.App, status any, use func() error) error {
	ask := func(ctx context.Context) error {
		return AskNode(ctx, a, http.MethodGet, "/cluster/status", nil, status)
	}
	var gap error
	err := ask(wantingComplete(ctx))
	if errors.Is(err, base.ErrBusy) {
		gap = behindError(a, "this node has not caught up with its cluster, so it may not know every node and vault")
		err = ask(acceptingStale(ctx))
	}
	if err != nil {
		return err
	}
	return errors.Join(gap, use())
}
