package server

// Grants are stored in the vaults. A node whose replica is behind or missing must not take that for a lack of rights.

import (
	"context"
	"errors"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/server/reads"
)

// errIncomplete replaces a refusal while a replica is behind or missing. Its text is the same for every credential and
// every vault's name.
var errIncomplete = errreason.NeedsGrant.Errorf("%w: this node is still copying a vault or catching up, and cannot check your grants; try again, or ask another node", base.ErrBusy)

// Unknown credentials make a node catch up at this rate at most.
const rechecksPerSecond, recheckBurst = 10, 100

// recentGrant is [Server.anyGrantOf], and also finds a grant that was just made through another node.
func (s *Server) recentGrant(ctx context.Context, id identity) (Grant, error) {
	g, err := s.anyGrantOf(ctx, id)
	if s.opts.Cluster == nil || !errors.Is(err, errNobody) {
		return g, err
	}
	if s.opts.Cluster.Incomplete() {
		return g, errIncomplete
	}
	current := s.catchUpGrants(ctx)
	g, err = s.anyGrantOf(ctx, id)
	if errors.Is(err, errNobody) && !current {
		return g, errIncomplete
	}
	return g, err
}

// noGrant returns the error for a caller whose grant was not found because of cause. Only a caller who has one in this
// node's replica learns the cause.
func (s *Server) noGrant(ctx context.Context, name string, cause error) error {
	if s.opts.Cluster != nil && errors.Is(cause, base.ErrBusy) {
		if v, err := s.store.Vault(ctx, strings.TrimSuffix(name, reads.Suffix)); err == nil {
			if g, err := s.grantOf(v, identityOf(ctx)); err == nil && g.live(s.now()) {
				return cause
			}
		}
		return errIncomplete
	}
	if s.opts.Cluster != nil && s.opts.Cluster.Incomplete() {
		return errIncomplete
	}
	return errreason.NeedsGrant.Errorf("%w: you have no grant in a vault named %q", base.ErrDenied, name)
}
