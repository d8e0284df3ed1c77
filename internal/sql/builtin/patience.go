package builtin

import (
	"context"
)

// Patience lets a function end with its statement in the middle of many steps.
type Patience struct {
	Ctx   context.Context
	steps int
	Err   error // why it ended
}

// Ended is asked before each step; true: go no further, whatever has come out is worth nothing.
func (p *Patience) Ended() bool {
	if p.steps++; p.steps&4095 == 0 && p.Err == nil {
		p.Err = p.Ctx.Err()
	}
	return p.Err != nil
}
