package builtin

import (
	"context"
	"time"
)

// Function computes a value.
type Function func(e *Env, args []any) (any, error)

// Env is what functions can ask for besides their arguments.
type Env struct{ Host }

// Host is the session that a function runs in.
type Host interface {
	// Context ends when the statement is cancelled.
	Context() context.Context
	// Began is the start of the transaction, which now() returns.
	Began() time.Time
	// Now is the wall clock.
	Now() time.Time
	// Random returns a number in [0, 1). It fails where results must be reproducible.
	Random() (float64, error)
}
