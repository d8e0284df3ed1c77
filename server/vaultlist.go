package server

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"graven"
	"graven/internal/service/errkind"
)

// listWithin is how long a list of vaults waits for the node to catch up.
const listWithin = 3 * time.Second

// currentVaults lists this node's vaults, including one that was just created through another node. A node that cannot
// catch up in time lists what it has, so that one shard without a leader does not hide the others. The list is then
// partial: it may lack a vault.
func (s *Server) currentVaults(ctx context.Context) (names []string, partial bool, err error) {
	if s.region != nil {
		within, cancel := context.WithTimeout(ctx, listWithin)
		defer cancel()
		_, err := s.region.CatchUpAll(within)
		for ; err == nil && s.region.Incomplete(); err = within.Err() { // a new replica opens a moment later
			time.Sleep(10 * time.Millisecond)
		}
		partial = err != nil
	}
	names, err = s.store.Vaults(ctx)
	return names, partial, err
}

// completeList prepares a list of vaults from which nothing is missing in silence, if the request asks for one. A node
// first catches up, so that it knows every vault and grant of its region. The response names the other regions in which
// the caller may have vaults.
func (s *Server) completeList(ctx context.Context, request, response http.Header) error {
	if s.region == nil || request.Get(errkind.CompleteHeader) != "true" {
		return nil
	}
	within, cancel := context.WithTimeout(ctx, freshWithin)
	defer cancel()
	others, err := s.region.CatchUpAll(within)
	if err != nil {
		return fmt.Errorf("%w: this node cannot list all vaults now, because it has not caught up: %v", graven.ErrBusy, err) //nolint:errorlint // the deadline is not the caller's
	}
	if s.region.Incomplete() {
		return fmt.Errorf("%w: this node is still copying a vault, and cannot list all; try again, or ask another node", graven.ErrBusy)
	}
	c := callerOf(ctx)
	if strings.HasPrefix(c.credential, "token:") { // it was issued for one vault, and that is in this region
		return nil
	}
	for _, region := range slices.Sorted(maps.Keys(others)) {
		where := url.Values{"region": {region}}
		if c.root && others[region] != "" {
			where.Set("url", others[region])
		}
		response.Add(errkind.ElsewhereHeader, where.Encode())
	}
	return nil
}
