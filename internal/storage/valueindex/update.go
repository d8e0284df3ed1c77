package valueindex

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"slices"

	"graven/internal/format/merkle"
	"graven/internal/storage/segment"
	"graven/internal/util/iox"
)

// Job says what an update is to do.
type Job struct {
	// To is the end of the last run to cover. The log must be synced up to there.
	To uint64
	// Work is about how many records and ops the update may read from the log. 0 is no limit.
	Work uint64
	// Yield is asked before each run is read, and ends the update as Work does. It may be nil.
	Yield func() bool
	// MaxLevel is the highest level that merges may make. 0 is no limit.
	MaxLevel uint64
	// Again makes the update look at the folder even if the last one, with the same To, completed or failed.
	Again bool
	// Replaced is told of each file that is made again because it was damaged or foreign, or has vanished since the last
	// update. It may be nil.
	Replaced func(name string, why error)
}

// Update writes the files that are missing, merges them, and removes those that are damaged or not needed. Only the
// process that may write the vault calls it. done is false if it stopped because of [Job.Work] or [Job.Yield]. Memory
// is bounded by one run.
//
// Each file appears complete or not at all, and a merged file is durable before its sources are removed. So a crash
// leaves gaps or overlaps at worst, and the next update resolves both.
func (x *Index) Update(ctx context.Context, log Log, job Job) (done bool, err error) {
	return x.update(ctx, log, job, nil)
}

func (x *Index) update(ctx context.Context, log Log, job Job, ahead *readAhead) (done bool, err error) {
	x.writing.Lock()
	defer x.writing.Unlock()
	if x.closed || !job.Again && (x.covered.Load() > job.To || x.failed > 0 && x.failed == job.To) {
		return true, nil
	}
	if err := ctx.Err(); err != nil {
		return false, err
	}
	x.covered.Store(job.To + 1) // first, so that damage which a reader meets from now on resets it
	u := &update{ctx: ctx, x: x, log: log, job: job, ahead: ahead}
	replaced := map[address]bool{}
	for {
		done, err = u.run()
		var bad *badSource
		if !errors.As(err, &bad) || replaced[bad.address] {
			break
		}
		replaced[bad.address] = true
		x.damaged.Store(bad.address, bad.error)
	}
	if x.failed = 0; err != nil && ctx.Err() == nil {
		x.failed = job.To
	}
	if err == nil {
		x.left = u.chain
	}
	if !done {
		x.covered.Store(0)
	}
	return done, err
}

// badSource is damage that a merge met in one of its sources.
type badSource struct {
	error
	address
}

// update is one call of Update.
type update struct {
	ctx   context.Context
	x     *Index
	log   Log
	job   Job
	ahead *readAhead
	work  uint64
	chain []part // the files that cover the log from record 0 without a gap
}

func (u *update) run() (done bool, err error) {
	parts, err := u.tidy()
	if err != nil {
		return false, err
	}
	for u.chain = nil; ; {
		if err := errors.Join(u.ctx.Err(), u.merge()); err != nil {
			return false, err
		}
		var last part
		runs := uint64(0)
		if n := len(u.chain); n > 0 {
			last, runs = u.chain[n-1], u.chain[n-1].end()
		}
		switch {
		case len(parts) > 0 && parts[0].start() == runs && parts[0].From == last.To:
			u.chain, parts = append(u.chain, parts[0]), parts[1:]
		case len(parts) > 0 && (parts[0].start() <= runs || parts[0].From <= last.To): // its name contradicts its records
			if err := u.x.dir.Discard(u.x.name(parts[0].address)); err != nil {
				return false, err
			}
			parts = parts[1:]
		case last.To >= u.job.To:
			return true, nil
		case u.job.Work > 0 && u.work >= u.job.Work, u.job.Yield != nil && u.job.Yield():
			return false, nil
		default:
			if err := u.build(address{0, runs}, last.To, last.Commit); errors.Is(err, errOpenRun) {
				return true, nil // Job.To comes from a derived file, and the log decides where runs end
			} else if err != nil {
				return false, err
			}
		}
	}
}

// tidy removes what cannot be used, and returns the rest.
func (u *update) tidy() ([]part, error) {
	if err := u.x.dir.Sweep(u.x.folder); err != nil {
		return nil, err
	}
	s, err := u.x.survey(u.log)
	if err != nil {
		return nil, err
	}
	for _, p := range u.x.left {
		_, there := s.refused[p.address]
		if !there && !slices.Contains(s.parts, p) && !slices.Contains(s.needless, p.address) && u.job.Replaced != nil {
			u.job.Replaced(u.x.name(p.address), errors.New("the file was missing"))
		}
	}
	u.x.left = nil
	var refused []address
	for a, why := range s.refused {
		if _, condemned := u.x.damaged.Load(a); !condemned && !unusable(why) {
			return nil, why // the file may well be intact
		}
		refused = append(refused, a)
	}
	slices.SortFunc(refused, func(a, b address) int { return cmp.Compare(u.x.name(a), u.x.name(b)) })
	for _, a := range append(refused, s.needless...) {
		if err := u.x.dir.Discard(u.x.name(a)); err != nil {
			return nil, err
		}
		u.x.damaged.Delete(a)
		if why := s.refused[a]; why != nil && u.job.Replaced != nil {
			u.job.Replaced(u.x.name(a), why)
		}
	}
	return s.parts, nil
}

// build writes the file of one run from the log, and adds it to the chain.
func (u *update) build(a address, from uint64, before merkle.Hash) error {
	r, err := u.ahead.read(u, a, from)
	if err != nil {
		return err
	}
	commit, err := u.log.Record(r.to - 1)
	if err != nil {
		return err
	}
	u.work += r.work
	rows := r.rows[u.x.kind]
	p := part{a, u.x.header(a), rows.footer()}
	p.From, p.To, p.Before, p.Commit = from, r.to, before, merkle.LeafHash(commit)
	u.chain = append(u.chain, p)
	return u.write(p, rows.keys(), func() iter.Seq2[segment.Row, error] { return allRows(rows) })
}

// merge replaces the last files of the chain for as long as they are all the sources of a wider one.
func (u *update) merge() error {
	for len(u.chain) >= fanout {
		sources := u.chain[len(u.chain)-fanout:]
		first, last := sources[0], sources[fanout-1]
		if first.number%fanout != 0 || last.address != (address{first.level, first.number + fanout - 1}) ||
			first.level >= cmp.Or(u.job.MaxLevel, maxLevel) {
			break
		}
		merged, err := u.writeMerged(sources)
		if err != nil {
			return err
		}
		for _, s := range sources {
			if err := u.x.dir.Discard(u.x.name(s.address)); err != nil {
				return err
			}
		}
		u.chain = append(u.chain[:len(u.chain)-fanout], merged)
	}
	return nil
}

func (u *update) writeMerged(sources []part) (part, error) {
	first, last := sources[0], sources[fanout-1]
	a := address{first.level + 1, first.number / fanout}
	p := part{address: a, Header: u.x.header(a)}
	p.From, p.To, p.Before, p.Commit = first.From, last.To, first.Before, last.Commit
	var readers []*segment.Reader
	keys := uint64(0)
	for _, s := range sources {
		f, err := u.x.open(s.address, nil)
		if err != nil {
			return p, err
		}
		defer f.close()
		readers = append(readers, f.rows)
		keys += f.rows.Keys()
		p.summary.add(s.summary)
	}
	err := u.write(p, keys, segment.Merge(readers))
	if d, is := errors.AsType[*segment.DamageError](err); is {
		source, _ := u.x.parseName(d.File)
		return p, &badSource{d, source}
	}
	return p, err
}

// write makes a file durable. It gives up when the update's context ends.
func (u *update) write(p part, keys uint64, rows segment.Rows) error {
	err := u.x.dir.ReplaceFrom(u.x.name(p.address), func(w io.Writer) error {
		buffered := bufio.NewWriterSize(iox.ContextWriter(u.ctx, w), 64<<10)
		footer := segment.Summary{Txs: p.summary.Encrypted, Versions: p.summary.Largest}
		if err := segment.Write(buffered, p.Header, footer, segment.Filter{Keys: keys}, rows); err != nil {
			return err
		}
		return buffered.Flush()
	})
	if err == nil {
		u.x.damaged.Delete(p.address)
	}
	return err
}
