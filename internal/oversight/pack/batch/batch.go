// Package batch groups the many small tasks of an audit package into steps of a [pipeline].
//
// A task runs on any core. It passes whatever depends on earlier tasks to [Step.Then]. Those functions and the task's
// own error take effect in the job's goroutine, in the order in which one goroutine would have reached them.
//
// A job with several stages nests calls of [Run], with the last stage outermost. A function that was passed to Then may
// add tasks to the queue of a later stage.
package batch

import (
	"cmp"
	"context"

	"graven/internal/util/pipeline"
)

// fullSteps is how many full steps fit into the memory of a queue.
const fullSteps = 16

// Step is some consecutive tasks, which run in one goroutine.
type Step[S any] struct {
	// Ctx ends with the job.
	Ctx context.Context
	// Scratch is for what the tasks can share, such as a buffer. It starts as the zero value.
	Scratch S

	tasks       []func(*Step[S]) error
	conclusions []func() error
	err         error // of the last task that ran
}

// Then leaves a function for the job's goroutine. Its error precedes that of the task.
func (s *Step[S]) Then(conclude func() error) { s.conclusions = append(s.conclusions, conclude) }

func (s *Step[S]) work(ctx context.Context) {
	s.Ctx = ctx
	for i := 0; s.err == nil && i < len(s.tasks); i++ {
		s.err = cmp.Or(s.tasks[i](s), ctx.Err())
	}
	s.tasks = nil
}

func (s *Step[S]) conclude() error {
	for _, conclude := range s.conclusions {
		if err := cmp.Or(conclude(), s.Ctx.Err()); err != nil {
			return err
		}
	}
	return s.err
}

// Queue takes the tasks of a job. Only the job's goroutine may use it.
type Queue[S any] struct {
	steps     *pipeline.Queue
	stepBytes int64
	tasks     []func(*Step[S]) error // of the next step
	bytes     int64                  // of tasks
}

// Run calls job and completes its tasks, also if job fails. The tasks under way hold about maxBytes at most.
func Run[S any](ctx context.Context, maxBytes int64, job func(*Queue[S]) error) error {
	return pipeline.Run(ctx, maxBytes, func(steps *pipeline.Queue) error {
		q := &Queue[S]{steps: steps, stepBytes: maxBytes / fullSteps}
		err := job(q)
		return cmp.Or(q.EndStep(), err)
	})
}

// Add appends a task that holds size bytes until it is concluded. The job must return if Add fails.
func (q *Queue[S]) Add(size int64, task func(*Step[S]) error) error {
	q.tasks, q.bytes = append(q.tasks, task), q.bytes+size
	if q.bytes < q.stepBytes {
		return nil
	}
	return q.EndStep()
}

// Then appends a task that only runs a function in the job's goroutine.
func (q *Queue[S]) Then(size int64, conclude func() error) error {
	return q.Add(size, func(s *Step[S]) error {
		s.Then(conclude)
		return nil
	})
}

// EndStep starts the tasks that were added, even if they do not fill a step.
func (q *Queue[S]) EndStep() error {
	if len(q.tasks) == 0 {
		return nil
	}
	s, size := &Step[S]{tasks: q.tasks}, q.bytes
	q.tasks, q.bytes = nil, 0
	return q.steps.Add(size, s.work, s.conclude)
}

// Flush completes all tasks that were added.
func (q *Queue[S]) Flush() error { return cmp.Or(q.EndStep(), q.steps.Flush()) }
