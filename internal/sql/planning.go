package sql

import (
	"context"
	"sync/atomic"

	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// PrepareContext is [Session.Prepare], but gives up on a long statement when ctx ends. ctx does not apply to later runs.
func (s *Session) PrepareContext(ctx context.Context, st syntax.Parsed, given []types.Type) (*Prepared, error) {
	defer s.planning.restore(s.planning.replace(ctx))
	return s.Prepare(st, given)
}

// planning holds the context under which a session plans. Unlike Session.ctx, it does not outlive the call that set it.
type planning struct {
	ctx   context.Context
	steps atomic.Int64 // of all binders of the statement
}

// shortPlan is the number of steps of binding that are taken even if the context has ended.
const shortPlan = 256

func (p *planning) replace(ctx context.Context) (outer context.Context) {
	if p.ctx == nil {
		p.steps.Store(0)
	}
	outer, p.ctx = p.ctx, ctx
	return outer
}

func (p *planning) restore(outer context.Context) { p.ctx = outer }

func (p *planning) context() context.Context {
	if p.ctx == nil {
		return context.Background()
	}
	return p.ctx
}

// Interrupted implements bind.Host.
func (h host) Interrupted() error {
	p := &h.session.planning
	if p.steps.Add(1) <= shortPlan {
		return nil
	}
	return interruption(p.context())
}

// interruption returns the statement's error if ctx has ended.
func interruption(ctx context.Context) error {
	if ctx.Err() == nil {
		return nil
	}
	return canceled(ctx)
}
