package server

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"graven/internal/wire/errkind"
)

// A list that may be partial waits this long for the node to catch up, so that one shard without a leader does not hide
// the others. The shorter time is for a request that accepts whatever the node has.
const (
	listWithin     = 3 * time.Second
	eventualWithin = 500 * time.Millisecond
)

// vaultList is the vaults of a server, and what may be missing from them.
type vaultList struct {
	names []string
	// gap says why a vault of the region, or a grant, may be missing. It is nil if the list is complete.
	gap       error
	elsewhere map[string]string // see [Cluster.CatchUpAll]
}

// currentVaults lists the vaults for a request. A node first tries for the time within to get as fresh as the request
// states, and by default to get everything that was acknowledged. Every list that a caller sees comes from here.
func (s *Server) currentVaults(ctx context.Context, within time.Duration) (list vaultList, err error) {
	if s.opts.Cluster != nil {
		limited, cancel := context.WithTimeout(ctx, within)
		defer cancel()
		age, _ := statedAge(ctx)
		list.elsewhere, list.gap = s.catchUps.reach(limited, s.opts.Cluster, age)
		if list.gap == nil {
			list.gap = awaitReplicas(limited, s.opts.Cluster)
		}
	}
	list.names, err = s.store.Vaults(ctx)
	return list, err
}

// requestedVaults is [Server.currentVaults] for a response. If strict, it waits as a read does, and a gap is an error.
func (s *Server) requestedVaults(ctx context.Context, strict bool, within time.Duration) (vaultList, error) {
	if strict {
		within = freshWithin
	} else if age, _ := statedAge(ctx); age < 0 {
		within = eventualWithin
	}
	list, err := s.currentVaults(ctx, within)
	if err == nil && strict {
		err = list.gap
	}
	return list, err
}

// otherRegions returns the values of [errkind.ElsewhereHeader] for a caller.
func (l vaultList) otherRegions(c caller) (values []string) {
	if strings.HasPrefix(c.credential, "token:") { // it was issued for one vault, and that is in this region
		return nil
	}
	for _, region := range slices.Sorted(maps.Keys(l.elsewhere)) {
		where := url.Values{"region": {region}}
		if c.root && l.elsewhere[region] != "" {
			where.Set("url", l.elsewhere[region])
		}
		values = append(values, where.Encode())
	}
	return values
}

// wantsComplete reports whether a request prefers an error to a list that may lack something.
func wantsComplete(request http.Header) bool { return request.Get(errkind.CompleteHeader) == "true" }

// announceVaults returns the names for ListVaults, and says in the response's header what may be missing.
func (s *Server) announceVaults(ctx context.Context, request, response http.Header) ([]string, error) {
	age, stated := statedAge(ctx)
	wantsFresh := stated && age >= 0
	list, err := s.requestedVaults(ctx, wantsFresh || wantsComplete(request), eventualWithin)
	if err != nil {
		return nil, err
	}
	response.Set(errkind.CompleteHeader, strconv.FormatBool(list.gap == nil))
	for _, where := range list.otherRegions(callerOf(ctx)) {
		response.Add(errkind.ElsewhereHeader, where)
	}
	return list.names, nil
}
