package trust

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/server/reads"
	"graven/internal/server/unrecorded"
)

// readSums are what each actor has read.
type readSums map[string]*readSum

type readSum struct {
	reads, items, bytes, refused uint64 // in the time that was asked for
	first, last                  time.Time
	days                         map[string]uint64 // items of each, ever
	asked                        map[string]bool   // days of that time
}

func (s readSums) add(r reads.Read, asked bool) {
	x := s[r.Actor]
	if x == nil {
		x = &readSum{days: map[string]uint64{}, asked: map[string]bool{}}
		s[r.Actor] = x
	}
	day := r.Time.Format(time.DateOnly)
	var begun uint64 = 1
	if r.IsContinuation() {
		begun = 0
	}
	x.days[day] += max(r.Count, begun)
	if !asked {
		return
	}
	x.asked[day] = true
	if x.last.IsZero() { // the newest comes first
		x.last = r.Time
	}
	x.reads, x.items, x.bytes, x.first = x.reads+begun, x.items+r.Count, x.bytes+r.Bytes, r.Time
	if r.Outcome != "" {
		x.refused++
	}
}

// much reports whether that is far more than usual.
func much(n, usual uint64) bool { return n > 5*usual && n >= 100 }

func median(list []uint64) uint64 {
	slices.Sort(list)
	return list[(len(list)-1)/2]
}

// unusual says when somebody has read much more than on his usual day, and whether he has much more than others.
func (s readSums) unusual(actor string) []string {
	x, list := s[actor], []string{}
	usual := median(slices.Collect(maps.Values(x.days)))
	for _, day := range slices.Sorted(maps.Keys(x.asked)) {
		if n := x.days[day]; much(n, usual) {
			list = append(list, fmt.Sprintf("%s: %d items, against %d on this actor's median day", day, n, usual))
		}
	}
	var others []uint64
	for name, other := range s {
		if name != actor && len(other.asked) > 0 {
			others = append(others, other.items)
		}
	}
	if len(others) > 0 {
		if usual := median(others); much(x.items, usual) {
			list = append(list, fmt.Sprintf("%d items, against a median of %d for other actors", x.items, usual))
		}
	}
	return list
}

func printSums(l *cli.Listing, sums readSums) error {
	for _, actor := range slices.Sorted(maps.Keys(sums)) {
		s := sums[actor]
		if len(s.asked) == 0 {
			continue
		}
		unusual := sums.unusual(actor)
		if l.Table != nil {
			if err := l.Table.Add(cli.FormatActor(actor), s.reads, s.items, cli.ByteCount(s.bytes), s.refused, s.first, s.last, strings.Join(unusual, "; ")); err != nil {
				return err
			}
			continue
		}
		err := l.Print(map[string]any{
			"actor": actor, "reads": s.reads, "items": s.items, "bytes": s.bytes, "refused": s.refused,
			"first": cli.FormatTime(s.first), "last": cli.FormatTime(s.last), "unusual": unusual,
		}, func(w io.Writer) {
			fmt.Fprintf(w, "%s  %d reads, %d items, %d bytes, %d refused, from %s to %s\n", cli.OneLine(cli.FormatActor(actor)), s.reads, s.items, s.bytes, s.refused, cli.FormatTime(s.first), cli.FormatTime(s.last))
			for _, what := range unusual {
				fmt.Fprintf(w, "  unusual: %s\n", what)
			}
		}, actor, s.reads, s.items, s.bytes, s.refused, cli.FormatTime(s.first), cli.FormatTime(s.last), strings.Join(unusual, "\n"))
		if err != nil {
			return err
		}
	}
	return nil
}

// neverRead tells which keys of the vault nobody has asked for.
func neverRead(ctx context.Context, a *cli.App, prefix string, limit int) error {
	q, err := cli.RangeQuery(prefix, "", "")
	if err != nil {
		return err
	}
	periods, err := target.UnrecordedPeriods(ctx, a, readLedgerName(a))
	if err != nil && !errors.Is(err, base.ErrNoVault) { // withReads explains that
		return err
	}
	var keys [][]byte
	err = target.WithView(ctx, a, "", func(w target.View) error {
		periods = slices.DeleteFunc(periods, func(p unrecorded.Period) bool { return endsBeforeKeys(w, q, p) })
		for e, err := range w.List(q) {
			if err != nil {
				return err
			}
			keys = append(keys, slices.Clone(e.Key))
		}
		return nil
	})
	if err != nil {
		return err
	}
	l := a.Listing("key", "unrecorded")
	return l.End(withReads(ctx, a, func(w readView) error {
		named, err := reads.NamedInProofs(w)
		if err != nil {
			return err
		}
		except, err := printUnrecorded(a, periods)
		if err != nil {
			return err
		}
		never := 0
		for _, key := range keys {
			_, err := w.Get(reads.Keys(key)[0])
			if err == nil || named[string(key)] {
				continue
			}
			if !errors.Is(err, base.ErrNotFound) {
				return err
			}
			if never++; limit > 0 && never > limit {
				continue
			}
			if err := l.Print(map[string]any{"key": cli.FormatKey(key)}, func(w io.Writer) { fmt.Fprintln(w, cli.FormatKey(key)) }, cli.FormatKey(key), except); err != nil {
				return err
			}
		}
		a.Talk("%d of %d keys were never requested, as of record %d of %s; lists, records or SQL queries may still have revealed them, see: %s", never, len(keys), w.Seq(), readLedgerName(a), notice.Run("graven reads KEY"))
		return printGaps(a, l, w, cli.Period{})
	}))
}

// proveReads writes the events that were asked for into a folder, each in a file that its SHA-256 names, and proofs that these
// are all.
func proveReads(ctx context.Context, a *cli.App, key []byte, o readsOptions) error {
	if o.purpose+o.matter+o.since+o.until+o.prefix != "" || o.summary || o.limit != 0 {
		return cli.Usage("--prove proves that no read was left out, so it accepts no other flags than --by and --refused")
	}
	keys := [][]byte{[]byte("refused")}
	var failed [][]byte // comes last, so that the other proofs keep their numbers
	switch {
	case key != nil:
		keys = reads.Keys(key)
		keys, failed = keys[:len(keys)-1], keys[len(keys)-1:]
	case o.actor != "":
		keys = [][]byte{[]byte("actor/" + o.actor)}
	}
	keys = slices.Concat(keys, reads.GapKeys(), failed)
	return withReads(ctx, a, func(w readView) error {
		if err := errors.Join(cli.Outside("--prove", filepath.Dir(o.proofs)), os.Mkdir(o.proofs, 0o700)); err != nil {
			return err
		}
		events := map[uint64]bool{} // by record, because equal events share a file
		for i, key := range keys {
			file, err := w.Prove("history:" + record.FormatSubjectAt(record.SpaceUser, key, record.Moment{}))
			if err != nil {
				return err
			}
			if err := cli.WriteFile(ctx, filepath.Join(o.proofs, fmt.Sprintf("%04d.proof", i+1)), cli.BytesTo(file)); err != nil {
				return err
			}
			for e, err := range w.History(key) {
				if errors.Is(err, base.ErrNotFound) || err == nil && !e.Live {
					continue
				}
				if err != nil {
					return err
				}
				value, err := w.Value(e)
				if err != nil {
					return err
				}
				if err := cli.WriteFile(ctx, filepath.Join(o.proofs, e.Value.Hex()+".json"), value); err != nil {
					return err
				}
				events[e.Seq] = true
			}
		}
		a.Talk("%s: %s, and %s at log size %d; verify each with: graven verify PROOF --vkey @FILE", cli.OneLine(o.proofs), cli.CountOf(len(events), "event"), cli.CountOf(len(keys), "proof"), w.Size())
		warnUnrecorded(ctx, a, cli.Period{}, true)
		return a.Print(map[string]any{"dir": o.proofs, "events": len(events), "proofs": len(keys), "size": w.Size()}, func(io.Writer) {})
	})
}

// explainReads says what a proof from the report of a key leaves out. A proof does not show whether its log is a read
// ledger, so only the name of the key decides.
func explainReads(claim proof.Claim) []string {
	h, ok := claim.(proof.History)
	if !ok || h.Space != record.SpaceUser {
		return nil
	}
	if first := strings.SplitAfterN(string(h.Key), "/", 2)[0]; !slices.Contains([]string{"key/", "long/", "range/", "log"}, first) {
		return nil
	}
	return []string{"If this log is a read ledger, this proof does not cover queries that sent data and then failed. Those are in the proof of history:" +
		reads.FailedKey + ", which reports saved by Graven 0.3.0 or earlier lack. Nor does it cover times when recording was off, or reads that a restore has lost."}
}
