package server

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"graven"
	"graven/internal/service/errkind"
)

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
