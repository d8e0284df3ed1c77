package pipeline

import "context"

// Task is a part of a job that runs at the same time as the rest. Only the job's goroutine may use it.
type Task struct {
	ctx    context.Context
	cancel context.CancelFunc
	step   step
}

// Start begins work. With one worker, it leaves the work to [Task.Wait]. The caller must call [Task.Stop].
func Start(ctx context.Context, work func(context.Context)) *Task {
	t := &Task{step: step{work: work}}
	t.ctx, t.cancel = context.WithCancel(ctx)
	if Workers(ctx) > 1 {
		t.step.done = make(chan struct{})
		go t.step.run(t.ctx)
	}
	return t
}

// Wait returns when the work has ended. If it returns an error, which is the context's, the work may be incomplete.
func (t *Task) Wait() error {
	if t.step.done == nil {
		t.step.done = make(chan struct{})
		t.step.run(t.ctx)
	}
	t.step.wait()
	return t.ctx.Err()
}

// Stop cancels the work, and returns when it has ended.
func (t *Task) Stop() {
	t.cancel()
	if t.step.done != nil {
		<-t.step.done
	}
}
