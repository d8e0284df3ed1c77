package safeguards

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"graven/server/ledgerpb"
)

// maxReport bounds a peer's report, in bytes.
const maxReport = 1 << 20

// Leader returns this node's report on a vault that it leads, and nil for any other. It is the handler for [AskLeader].
type Leader func(ctx context.Context, vault string) *ledgerpb.Safeguards

// ServeHTTP answers with 204 if another node leads the vault.
func (l Leader) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	report := l(r.Context(), r.URL.Query().Get("vault"))
	if report == nil {
		w.WriteHeader(http.StatusNoContent)
		return
	}
	body, err := proto.Marshal(report)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	_, _ = w.Write(body) // the peer may have given up
}

func isUnknown(c *ledgerpb.Safeguard) bool { return c.State == unknown }

// AskLeader completes a follower's report from one answer of the vault's leader, which is among the peers. Safeguards
// stay unknown if the leader is too old, or does not answer before ctx ends.
func AskLeader(ctx context.Context, peers map[string]http.RoundTripper, vault string, report *ledgerpb.Safeguards) {
	if !slices.ContainsFunc(report.Checks, isUnknown) {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var asking sync.WaitGroup
	var first sync.Once
	for node, peer := range peers {
		asking.Go(func() {
			if theirs := ask(ctx, peer, vault); theirs != nil {
				first.Do(func() { complete(report, theirs, node) })
				cancel()
			}
		})
	}
	asking.Wait()
}

func complete(report, leaders *ledgerpb.Safeguards, node string) {
	for _, c := range leaders.Checks {
		i := slices.IndexFunc(report.Checks, func(own *ledgerpb.Safeguard) bool { return own.Kind == c.Kind && isUnknown(own) })
		if i >= 0 {
			report.Checks[i], c.Node = c, node
		}
	}
}

// ask returns nil unless the peer answers as the vault's leader.
func ask(ctx context.Context, peer http.RoundTripper, vault string) *ledgerpb.Safeguards {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "/?vault="+url.QueryEscape(vault), nil)
	if err != nil {
		return nil
	}
	answer, err := peer.RoundTrip(r)
	if err != nil {
		return nil
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(io.LimitReader(answer.Body, maxReport))
	report := &ledgerpb.Safeguards{}
	if err != nil || answer.StatusCode != http.StatusOK || proto.Unmarshal(body, report) != nil {
		return nil
	}
	return report
}
