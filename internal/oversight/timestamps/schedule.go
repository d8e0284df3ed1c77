package timestamps

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/stampkeys"
	"graven/internal/util/syncx"
)

const (
	// poll is how soon a [Schedule] notices what nobody has told it: settings, vaults and leaders that have changed.
	poll = time.Second
	// A failed job is tried again after firstRetry. The pause doubles up to lastRetry, or up to the job's interval.
	firstRetry, lastRetry = time.Second, 5 * time.Minute
	// For a [Job] that is costly, the pause begins with costlyRetry, and doubles up to the job's interval.
	costlyRetry = time.Minute
)

// Job is periodic work on a vault. Its functions are called concurrently, but only one Run at a time for each vault.
type Job struct {
	// Name is for the log, such as "anchoring".
	Name string
	// Plan returns the interval between runs, or 0 for none, and a number that changes with the job's settings, such as
	// that of their record. A new number makes the job due at once. Plan must be quick, because it is asked every second
	// while the vault grows.
	Plan func(*ledger.View) (every time.Duration, revision uint64, err error)
	// Run does the work. It must write nothing unless there is work to do, and must return when ctx ends.
	Run func(ctx context.Context, v *vault.Vault) error
	// Costly makes the pause after a failure begin with a minute, and double up to the interval.
	Costly bool
}

// JobStatus is what this process knows about one job for one vault.
type JobStatus struct {
	// Since is when a run last succeeded. Until then, it is when the job fell to this process.
	Since time.Time
	// Err is the error of the last run, or nil. Failures counts the runs that have failed.
	Err      error
	Failures uint64
	// Succeeded is when a run of this process last succeeded. It is zero if none has.
	Succeeded time.Time
}

// ScheduleOptions configure a [Schedule]. The zero value is ready to use.
type ScheduleOptions struct {
	Options
	// Jobs run in addition to the stamps.
	Jobs []Job
	// Vaults returns open vaults to follow. It is asked every second, and may be nil.
	Vaults func(context.Context) []*vault.Vault
	// Leads reports whether this process does a vault's periodic work now. The default is that it always does.
	Leads func(*vault.Vault) bool
	// Logger is told when a job or an authority begins to fail, and when it works again. It may be nil.
	Logger *slog.Logger
}

// Schedule stamps each vault that it follows at the interval of the vault's settings. It passes over vaults that cannot be
// written, such as mirrors. Each run has its own goroutine, so a slow authority delays no other vault or job, and no commit
// waits for any of them. It is safe for concurrent use.
//
//	schedule := timestamps.NewSchedule(timestamps.ScheduleOptions{})
//	defer schedule.Close() // before the store
//	schedule.Follow(vault)
type Schedule struct {
	options ScheduleOptions
	adding  sync.Mutex // guards options.Jobs, which only grows
	vaults  sync.Map   // name → *followed
	wake    chan struct{}
	stop    context.CancelFunc
	running sync.WaitGroup
}

// followed is a vault with the state of its jobs and authorities.
type followed struct {
	vault  *vault.Vault
	health health
	// renewing is held during a renewal.
	renewing sync.Mutex

	mu    sync.Mutex // guards the tasks, and is never held during a run
	tasks []*task    // in the order of the jobs
}

// task is the state of one job for one vault.
type task struct {
	planned  uint64 // the size of the view that Plan saw last
	every    time.Duration
	revision uint64

	due      time.Time          // zero means at once
	cancel   context.CancelFunc // of the current run; nil if there is none
	failures int                // in a row
	status   JobStatus
}

// NewSchedule starts a schedule. The caller must close it.
//
//safeguard:timestamp,anchor,schedules
func NewSchedule(o ScheduleOptions) *Schedule {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	ctx, stop := context.WithCancel(context.Background())
	s := &Schedule{options: o, wake: make(chan struct{}, 1), stop: stop}
	s.options.Jobs = slices.Concat([]Job{{Name: "time stamping", Plan: planStamps, Run: s.stampWaiting}}, o.Jobs)
	s.running.Go(func() { s.loop(ctx) })
	return s
}

// Add adds a job, which is due at once. The function that it returns gives the job's state for a vault, or false if the
// job does not fall to this process, as for a mirror or on a follower.
func (s *Schedule) Add(job Job) func(*vault.Vault) (JobStatus, bool) {
	defer s.Wake()
	s.adding.Lock()
	defer s.adding.Unlock()
	i := len(s.options.Jobs)
	s.options.Jobs = append(s.options.Jobs, job)
	return func(v *vault.Vault) (JobStatus, bool) {
		f, ours := s.follow(v), s.leads(v) && v.Status().Mirror == ""
		f.mu.Lock()
		defer f.mu.Unlock()
		return f.task(i).status, ours
	}
}

func (s *Schedule) leads(v *vault.Vault) bool { return s.options.Leads == nil || s.options.Leads(v) }

// task returns the state of job i. The caller holds f.mu.
func (f *followed) task(i int) *task {
	for len(f.tasks) <= i {
		f.tasks = append(f.tasks, &task{status: JobStatus{Since: time.Now()}})
	}
	return f.tasks[i]
}

// Close cancels all runs and waits for them. What is not stamped yet is stamped by the next schedule.
func (s *Schedule) Close() {
	s.stop()
	s.running.Wait()
}

// Follow adds a vault, in place of any other with its name. Its jobs are due at once. For a vault that is already
// followed it is only a lookup.
func (s *Schedule) Follow(v *vault.Vault) { s.follow(v) }

func (s *Schedule) follow(v *vault.Vault) *followed {
	for {
		old, known := s.vaults.Load(v.Name())
		if known && old.(*followed).vault == v {
			return old.(*followed)
		}
		f := &followed{vault: v}
		if known {
			s.vaults.CompareAndSwap(v.Name(), old, f)
		} else {
			s.vaults.LoadOrStore(v.Name(), f)
		}
		s.Wake()
	}
}

// Wake makes the schedule read the settings of its jobs now, instead of within a second.
func (s *Schedule) Wake() {
	syncx.Signal(s.wake)
}

func (s *Schedule) loop(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	var listed time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		case <-timer.C:
		}
		if s.options.Vaults != nil && time.Since(listed) >= poll {
			listed = time.Now()
			for _, v := range s.options.Vaults(ctx) {
				s.follow(v)
			}
		}
		next := time.Now().Add(poll)
		s.adding.Lock()
		jobs := s.options.Jobs
		s.adding.Unlock()
		for name, f := range s.vaults.Range {
			if f.(*followed).vault.Removed() {
				s.vaults.CompareAndDelete(name, f)
				continue
			}
			for i := range jobs {
				if due := s.attend(ctx, f.(*followed), &jobs[i], i); !due.IsZero() && due.Before(next) {
					next = due
				}
			}
		}
		timer.Reset(time.Until(next))
	}
}

// attend starts a job if it is due. Otherwise it returns when it will be, or the zero time.
func (s *Schedule) attend(ctx context.Context, f *followed, job *Job, i int) time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	t := f.task(i)
	if w := f.vault.View(); w.Size() != t.planned {
		every, revision, err := job.Plan(w)
		if err != nil { // Run meets the same error, and reports it
			every, revision = lastRetry, t.revision
		} else {
			t.planned = w.Size()
		}
		if revision != t.revision && t.cancel != nil {
			t.cancel() // it may be waiting for an authority that was just replaced
		}
		if revision != t.revision || t.every == 0 {
			t.due = time.Time{}
		}
		t.every, t.revision = every, revision
	}
	switch {
	case t.every <= 0 || t.cancel != nil:
	case time.Now().Before(t.due):
		return t.due
	case !s.leads(f.vault):
		t.status.Since, t.status.Err = time.Now(), nil
	case f.vault.Status().Writable:
		ctx, t.cancel = context.WithCancel(ctx)
		t.due = time.Now().Add(t.every)
		s.running.Go(func() { s.run(ctx, f, job, t) })
	}
	return time.Time{}
}

func (s *Schedule) run(ctx context.Context, f *followed, job *Job, t *task) {
	err := job.Run(ctx, f.vault)
	defer s.Wake()
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case ctx.Err() != nil, err != nil && f.vault.Removed():
	case err != nil:
		if t.failures == 0 || job.Costly {
			s.options.Logger.Warn(job.Name+" failed and will be tried again", "vault", f.vault.Name(), "err", err)
		}
		pause := min(firstRetry<<min(t.failures, 16), lastRetry)
		if job.Costly {
			pause = costlyRetry << min(t.failures, 16)
		}
		t.due = time.Now().Add(min(pause, t.every))
		t.failures++
		t.status.Err, t.status.Failures = err, t.status.Failures+1
	default:
		if t.failures > 0 {
			s.options.Logger.Info(job.Name+" works again", "vault", f.vault.Name())
		}
		t.failures, t.status.Since, t.status.Err = 0, time.Now(), nil
		t.status.Succeeded = t.status.Since
	}
	t.cancel()
	t.cancel = nil
}

func planStamps(w *ledger.View) (every time.Duration, revision uint64, err error) {
	text, revision, err := NewReader(w).get(stampkeys.Settings)
	if err != nil || text == nil {
		return 0, 0, err
	}
	settings, err := parseSettings(text)
	return settings.Every(), revision, err
}

func (s *Schedule) stampWaiting(ctx context.Context, v *vault.Vault) error {
	m := s.Manager(v)
	_, err := m.noted(m.stamper.StampWaiting(ctx))
	return err
}
