package journal

import (
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/storage/fsx"
)

// TestReadersAndWriter reads at random places while the log grows over many
// files. Under the race detector it also shows that nothing is shared unguarded.
func TestReadersAndWriter(t *testing.T) {
	opts := Options{FileRecords: 9, FileBytes: 1 << 20}
	groups := makeGroups(opts, 400)
	d := fsx.NewMem()
	l := open(t, d, opts)
	var done atomic.Bool
	var reads atomic.Int64
	var wg sync.WaitGroup
	for r := range 4 {
		wg.Go(func() {
			for n := uint64(r); !done.Load() || n < 100; n = n*7 + 3 {
				next := l.Next()
				if next == 0 {
					runtime.Gosched()
					continue
				}
				from := n % next
				to := min(next, from+n%30)
				lines, err := l.Lines(from, to)
				if err != nil {
					t.Error(err)
					return
				}
				for i, got := range lines {
					if string(got)+"\n" != line(from+uint64(i)) {
						t.Errorf("line %d: %q", from+uint64(i), got)
						return
					}
				}
				reads.Add(1)
				l.Tail()
				if _, err := l.Position(from); err != nil {
					t.Error(err)
				}
			}
		})
	}
	for i, g := range groups {
		must(t, l.appendGroup(g))
		if i%10 == 0 {
			must(t, l.Sync())
		}
		if i%50 == 0 {
			for before := reads.Load(); reads.Load() == before && !t.Failed(); {
				runtime.Gosched()
			}
		}
	}
	done.Store(true)
	wg.Wait()
	must(t, readBack(l, groups))
	must(t, l.Close())
}

// TestReadersAndForget reads while the log grows and its table is forgotten, by
// another goroutine than the one that appends.
func TestReadersAndForget(t *testing.T) {
	opts := Options{FileRecords: 150, FileBytes: 1 << 30}
	groups := makeGroups(opts, 1200)
	d := written(t, opts, groups[:300])
	l := openFrom(t, d, opts, groups[200].start(), gridOf(groups, bundleLines))
	where := places(groups)
	var done atomic.Bool
	var wg sync.WaitGroup
	for r := range 3 {
		wg.Go(func() {
			for n := uint64(r); !done.Load() || n < 100; n = n*7 + 3 {
				next := l.Next()
				from := n % next
				to := min(next, from+n%600)
				lines, err := l.Lines(from, to)
				if err != nil || uint64(len(lines)) != to-from {
					t.Errorf("[%d, %d): %d lines, %v", from, to, len(lines), err)
					return
				}
				for i, got := range lines {
					if string(got)+"\n" != line(from+uint64(i)) {
						t.Errorf("line %d: %q", from+uint64(i), got)
						return
					}
				}
				if at, err := l.Position(from); err != nil || at != where[from] {
					t.Errorf("line %d at %v: %v", from, at, err)
				}
				l.Bytes()
			}
		})
	}
	wg.Go(func() {
		for before := groups[200].first; !done.Load(); before = min(before+13, l.Next()) {
			l.Forget(before)
			if err := l.Places(before, l.Next(), 16, func(uint64, Pos) {}); err != nil {
				t.Error(err)
			}
			runtime.Gosched()
		}
	})
	for i, g := range groups[300:] {
		must(t, l.appendGroup(g))
		if i%10 == 0 {
			must(t, l.Sync())
			runtime.Gosched()
		}
	}
	done.Store(true)
	wg.Wait()
	must(t, readBack(l, groups))
	must(t, l.Close())
}

// slow is a disk on which the writer's calls wait until told to go on.
type slow struct {
	fsx.Disk
	ask chan string // a call begins
	on  chan bool   // and may go on
}

type slowFile struct {
	fsx.File
	s *slow
}

func (s *slow) Open(name string, mode fsx.Mode) (fsx.File, error) {
	if mode == fsx.Create {
		s.wait("create")
	}
	f, err := s.Disk.Open(name, mode)
	if err != nil || mode == fsx.Read {
		return f, err
	}
	return slowFile{f, s}, nil
}

func (s *slow) wait(op string) {
	s.ask <- op
	<-s.on
}

func (f slowFile) WriteAt(p []byte, off int64) (int, error) {
	f.s.wait("write")
	return f.File.WriteAt(p, off)
}

func (f slowFile) Sync() error {
	f.s.wait("sync")
	return f.File.Sync()
}

func (f slowFile) Reserve(off, n int64) error {
	f.s.wait("reserve")
	return f.File.Reserve(off, n)
}

// TestReadersDoNotWait reads while every call of the writer is held up: what
// was there before can be read, what is being written is not seen.
func TestReadersDoNotWait(t *testing.T) {
	opts := Options{FileRecords: 5, FileBytes: 1 << 20}
	groups := makeGroups(opts, 20)
	d := written(t, opts, groups[:7])
	s := &slow{Disk: d, ask: make(chan string), on: make(chan bool)}
	l := open(t, s, opts)
	failed := make(chan error, 1)
	go func() {
		defer close(s.ask)
		for _, g := range groups[7:] {
			if err := l.appendGroup(g); err != nil {
				failed <- err
				return
			}
			if err := l.Sync(); err != nil {
				failed <- err
				return
			}
		}
		failed <- l.Close()
	}()
	ops := map[string]int{}
	for op := range s.ask {
		ops[op]++
		have := 0
		for have < len(groups) && groups[have].first < l.Next() {
			have++
		}
		if err := readBack(l, groups[:have]); err != nil {
			t.Fatal(fmt.Errorf("while %s waits: %w", op, err))
		}
		s.on <- true
	}
	must(t, <-failed)
	for _, op := range []string{"create", "write", "sync", "reserve"} {
		if ops[op] == 0 {
			t.Errorf("no %s was held up: %v", op, ops)
		}
	}
}

// stalledSync is a disk whose first sync lets others go on, for a while.
type stalledSync struct {
	fsx.Disk
	during func() error // what it returns; the others run beside it
}

type stalledFile struct {
	fsx.File
	s *stalledSync
}

func (s *stalledSync) Open(name string, mode fsx.Mode) (fsx.File, error) {
	f, err := s.Disk.Open(name, mode)
	return stalledFile{f, s}, err
}

func (f stalledFile) Sync() error {
	if during := f.s.during; during != nil {
		f.s.during = nil
		if err := during(); err != nil {
			return err
		}
	}
	return f.File.Sync()
}

// TestSyncBeside appends while a sync is held up: lines in the same file, and so many that it
// ends, which waits for that sync. If it fails nobody is told that the file is durable.
func TestSyncBeside(t *testing.T) {
	opts := Options{FileRecords: 5, FileBytes: 1 << 20}
	groups := makeGroups(opts, 12)
	for _, more := range []int{0, 1, 8} {
		for _, fails := range []error{nil, fsx.ErrIO, fsx.ErrNoSpace} {
			s := &stalledSync{Disk: fsx.NewMem()}
			l := open(t, s, opts)
			must(t, l.appendGroup(groups[0]))
			var lock sync.Mutex
			lock.Lock()
			appended := make(chan error, 1)
			s.during = func() error {
				go func() {
					lock.Lock() // as who appends
					defer lock.Unlock()
					var err error
					for _, g := range groups[1 : 1+more] {
						if err = l.appendGroup(g); err != nil {
							break
						}
					}
					appended <- err
				}()
				select {
				case err := <-appended:
					appended <- err
				case <-time.After(20 * time.Millisecond): // they wait for this sync
				}
				return fails
			}
			err := l.SyncBeside(&lock)
			if errors.Is(fails, fsx.ErrNoSpace) {
				fails = fsx.ErrIO // of lines that were taken
			}
			if !errors.Is(err, fails) {
				t.Fatalf("%d groups meanwhile: %v, wanted %v", more, err, fails)
			}
			lock.Unlock()
			if err := <-appended; more < 8 && err != nil || err != nil && !errors.Is(err, fails) || more == 8 && fails != nil && err == nil {
				t.Errorf("%d groups beside a sync that ends with %v: %v", more, fails, err)
			}
			lock.Lock()
			if fails != nil {
				if err := l.appendGroup(groups[1+more]); !errors.Is(err, ErrPoisoned) {
					t.Errorf("%d groups meanwhile: it is written on after a failed sync: %v", more, err)
				}
				continue
			}
			must(t, l.SyncBeside(&lock))
			must(t, readBack(l, groups[:1+more]))
			must(t, l.Close())
		}
	}
}
