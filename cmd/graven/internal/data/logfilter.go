package data

import (
	"bytes"
	"context"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/sql/changes"
)

// logOptions are the flags of graven log.
type logOptions struct {
	limit                  int
	from, to, since, until string
	prefix, table          string
	kinds                  []string
	noCommits, follow      bool
}

func recordKinds() []string {
	return []string{
		record.KindTx, record.KindCommit, record.KindGenesis, record.KindBlock, record.KindSegment,
		record.KindSnapshot, record.KindAuthority, record.KindPolicy, record.KindWitness,
	}
}

func (o *logOptions) addFlags(f *pflag.FlagSet) {
	f.IntVarP(&o.limit, "limit", "n", 0, "show at most this many records (0 for all)")
	f.StringVar(&o.from, "from", "", "start at this seq and list in ascending order")
	f.StringVar(&o.to, "to", "", "only records up to this seq (inclusive)")
	f.StringVar(&o.since, "since", "", "only records from this point on: a seq, a time, a date (its start in UTC) or an age (2h)")
	f.StringVar(&o.until, "until", "", "only records up to this point: a seq, a time, a date (its end in UTC) or an age (2h)")
	f.StringVar(&o.prefix, "prefix", "", "only transactions that put or delete a key with this prefix")
	f.StringVar(&o.table, "table", "", "only transactions that change the SQL table with this name, or its rows")
	f.StringSliceVar(&o.kinds, "kind", nil, "only records of these kinds: "+strings.Join(recordKinds(), ", "))
	f.BoolVar(&o.noCommits, "no-commits", false, "hide commit records (default on a terminal)")
	f.BoolVarP(&o.follow, "follow", "f", false, "wait for new records and print them as they arrive")
}

// logFilter selects records. A nil or empty field selects all.
type logFilter struct {
	first, last *uint64 // seqs, both included
	during      cli.Period
	ascending   bool
	limit       int

	actor     *string
	prefix    []byte
	exact     bool // prefix is a whole key
	table     string
	kinds     []string
	noCommits bool
}

// filter checks the flags and returns what they select.
func (o *logOptions) filter(flags *pflag.FlagSet, now time.Time) (f logFilter, err error) {
	f = logFilter{ascending: o.from != "" || o.follow, limit: o.limit, table: o.table, kinds: o.kinds, noCommits: o.noCommits}
	switch {
	case o.limit < 0:
		return f, cli.Usage("n %d: expected at least 0", o.limit)
	case flags.Changed("kind") && len(o.kinds) == 0:
		return f, cli.Usage("--kind is empty: expected one of %s", strings.Join(recordKinds(), ", "))
	}
	for _, name := range []string{"to", "since", "until", "table"} {
		if flags.Changed(name) && flags.Lookup(name).Value.String() == "" {
			return f, cli.Usage("--%s is empty: give it a value or leave it out", name)
		}
	}
	for _, kind := range o.kinds {
		if !slices.Contains(recordKinds(), kind) {
			return f, cli.Usage("--kind %q: expected one of %s", kind, strings.Join(recordKinds(), ", "))
		}
	}
	if flags.Changed("actor") { // the setting says who writes, and must not hide the records of others
		f.actor = new(string)
		*f.actor = flags.Lookup("actor").Value.String()
	}
	if f.prefix, err = cli.ParsePrefix(o.prefix); err != nil {
		return f, err
	}
	return f, f.setBounds(o, now)
}

// selectKey narrows the filter to the writes of one key.
func (f *logFilter) selectKey(text string) (err error) {
	if len(f.prefix) > 0 {
		return cli.Usage("KEY and --prefix cannot be used together")
	}
	f.exact = true
	f.prefix, err = cli.ParseKey(text)
	return err
}

// setBounds reads --from, --to, --since and --until. The last two take a seq or a time.
func (f *logFilter) setBounds(o *logOptions, now time.Time) (err error) {
	firsts, lasts, since, until := []string{o.from}, []string{o.to}, o.since, o.until
	if cli.AllDigits(since) {
		firsts, since = append(firsts, since), ""
	}
	if cli.AllDigits(until) {
		lasts, until = append(lasts, until), ""
	}
	if f.first, err = pickSeq(firsts, slices.Max); err != nil {
		return err
	}
	if f.last, err = pickSeq(lasts, slices.Min); err != nil {
		return err
	}
	if f.first != nil && f.last != nil && *f.first > *f.last {
		return cli.Usage("the first record to list, %d, is later than the last, %d", *f.first, *f.last)
	}
	f.during, err = cli.ParsePeriod(since, until, now)
	return err
}

// pickSeq parses the texts that are not empty and picks one of them. It returns nil if all are empty.
func pickSeq(texts []string, pick func([]uint64) uint64) (*uint64, error) {
	var seqs []uint64
	for _, text := range texts {
		if text == "" {
			continue
		}
		seq, err := cli.ParseSeq(text)
		if err != nil {
			return nil, err
		}
		seqs = append(seqs, seq)
	}
	if seqs == nil {
		return nil, nil
	}
	seq := pick(seqs)
	return &seq, nil
}

// span returns the records of w that are within the filter's seqs and times: from first to before end.
func (f *logFilter) span(w target.View) (first, end uint64, err error) {
	end = w.Seq() + 1
	if f.first != nil {
		first = *f.first
	}
	if f.last != nil {
		end = min(end, *f.last+1)
	}
	if f.during.Since != nil {
		first, err = searchTime(w, first, end, func(t time.Time) bool { return !f.during.StartsAfter(t) })
	}
	if err == nil && f.during.Until != nil {
		end, err = searchTime(w, first, end, f.during.EndsBefore)
	}
	return first, end, err
}

// candidates yields the records from first to last that can pass the filter, in its order. A server could leave some out,
// so only a local view is asked for them.
func (f *logFilter) candidates(ctx context.Context, w target.View, first, last uint64) iter.Seq2[uint64, error] {
	q := ledger.RecordQuery{First: first, Last: last, Reverse: !f.ascending}
	switch stored, local := w.(target.StoredView); {
	case !local:
	case f.actor != nil:
		q.Actors = []string{*f.actor}
		return stored.Candidates(ctx, q)
	case len(f.prefix) > 0:
		q.Prefixes = [][]byte{f.prefix}
		return stored.Candidates(ctx, q)
	case f.table != "":
		tables := stored.In(record.SpaceSQL)
		if changes.NewDecoder(w.Tables()).SelectTable(&q, f.table, tables.History) == nil { // otherwise the scan reports the cause
			return tables.Candidates(ctx, q)
		}
	case len(f.kinds) > 0:
		q.Kinds = f.kinds
		return stored.Candidates(ctx, q)
	}
	return func(yield func(uint64, error) bool) {
		for i := range last - first + 1 {
			seq := last - i
			if f.ascending {
				seq = first + i
			}
			if !yield(seq, nil) {
				return
			}
		}
	}
}

// searchTime returns the first record from low to before high whose time is late, or high if there is
// none. Times never go back within a vault, so a binary search finds it.
func searchTime(w target.View, low, high uint64, late func(time.Time) bool) (uint64, error) {
	for low < high {
		middle := low + (high-low)/2
		line, err := w.Record(middle)
		if err != nil {
			return 0, err
		}
		frame, err := record.ParseFrame(line)
		if err != nil {
			return 0, err
		}
		if late(frame.Time) {
			high = middle
		} else {
			low = middle + 1
		}
	}
	return low, nil
}

// matches reports whether a record passes the filter, apart from its seq. Cheap tests come first.
func (f *logFilter) matches(r *logRecord, tables *tableReader) (bool, error) {
	if f.noCommits && r.Kind == record.KindCommit || len(f.kinds) > 0 && !slices.Contains(f.kinds, r.Kind) || !f.during.Overlaps(r.Time, r.Time) {
		return false, nil
	}
	if f.actor == nil && len(f.prefix) == 0 && f.table == "" {
		return true, nil
	}
	tx, err := r.transaction()
	if tx == nil || f.actor != nil && tx.Actor != *f.actor {
		return false, err
	}
	if len(f.prefix) > 0 {
		if ops, err := r.readOps(); !slices.ContainsFunc(ops, f.writesPrefix) {
			return false, err
		}
	}
	if f.table == "" {
		return true, nil
	}
	list, err := r.sqlChanges(tables)
	return slices.ContainsFunc(list, func(c changes.Change) bool { return c.Concerns(f.table) }), err
}

func (f *logFilter) writesPrefix(op record.Op) bool {
	if f.exact && len(op.Key) != len(f.prefix) {
		return false
	}
	return op.Kind.WritesKey() && op.Space == record.SpaceUser && bytes.HasPrefix(op.Key, f.prefix)
}
