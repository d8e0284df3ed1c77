package check

import (
	"context"

	"graven/internal/util/pipeline"
)

// startTask begins work that accompanies the replay. Such tasks leave one core to the replay, which takes the longest.
func (c *checker) startTask(work func(context.Context)) *pipeline.Task {
	if c.turns == nil {
		c.turns = make(chan struct{}, max(1, pipeline.Workers(c.ctx)-1))
	}
	return pipeline.Start(c.ctx, func(ctx context.Context) {
		select {
		case c.turns <- struct{}{}:
			defer func() { <-c.turns }()
			work(ctx)
		case <-ctx.Done():
		}
	})
}
