package retain

// Whether a shred or a disposal destroys a value that must be kept can take a read of the whole log. A writer finds that
// out ahead, while other transactions commit. When the transaction's turn comes, only the records since then are read.

import (
	"bytes"
	"context"
	"errors"
	"hash/maphash"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"graven/internal/format/ending"
	"graven/internal/format/record"
	"graven/internal/format/stampkeys"
)

// ErrOutdated means that the rules or the clock have changed in a way that could alter a [Verdict].
var ErrOutdated = errors.New("the retention rules have changed since the transaction was judged")

// Destroys reports whether a transaction shreds, disposes, or removes the vault.
func Destroys(ops []record.Op) bool {
	return ending.IsRemoval(ops) || slices.ContainsFunc(ops, func(op record.Op) bool {
		return IsFact(&op) && (string(op.Key) == ErasureKey || string(op.Key) == DisposalKey)
	})
}

// VaultLog is the [Log] of a vault.
type VaultLog interface {
	Log
	Lookups
	Tables
	Users
	Versions
}

// Verdict is what the rule has found about the values that one transaction destroys. It is for one goroutine at a time.
type Verdict struct {
	results  map[int]error // by the op that destroys
	now      time.Time     // against which periods were compared
	reader   *Reader       // that found the results
	log      *watchedLog   // of that reader
	next     uint64        // the first record that Follow has not seen; 0 while the results are being found
	outdated bool
}

// JudgeAhead returns the value for [Tx.Verdict], with which the same transaction can be judged later in the same log.
func (s Classes) JudgeAhead(ctx context.Context, log VaultLog, tx Tx) (*Verdict, error) {
	v := &Verdict{results: map[int]error{}, log: &watchedLog{VaultLog: log, ctx: ctx, seed: maphash.MakeSeed(), keys: map[uint64]bool{}}}
	tx.Verdict = v
	_, _ = s.Judge(v.log, &tx) // the later call repeats all checks whose result the verdict does not have
	v.next = log.Next()
	return v, ctx.Err()
}

// appraise returns the result of a check that reads values, from the transaction's verdict if it has one.
func (j *factJudge) appraise(c change, check func(now time.Time) error) error {
	now, err := j.now()
	v := j.tx.Verdict
	switch {
	case err != nil:
		return err
	case v == nil:
		return check(now)
	case v.next == 0:
		v.now, v.reader, v.results[c.op] = now, j.reader, check(now)
	}
	result, found := v.results[c.op]
	if !found || v.outdated || now.Before(v.now) || !j.reader.looksUpLike(v.reader) {
		return ErrOutdated
	}
	return result
}

// looksUpLike reports whether two readers skip the same kinds of facts, of which their logs have none.
func (r *Reader) looksUpLike(o *Reader) bool {
	return r.perKey == o.perKey && r.locks == o.locks && r.destroys == o.destroys && maps.Equal(r.used, o.used)
}

// Follow reads the records that the log has gained since the last call, and returns their number. Its error is
// [ErrOutdated] if one of them could keep a value that the verdict has found free.
func (v *Verdict) Follow(log Log) (records int, err error) {
	for ; v.next < log.Next() && !v.outdated; v.next, records = v.next+1, records+1 {
		line, err := log.Line(v.next)
		has := func(text string) bool { return bytes.Contains(line, []byte(text)) } // a record has one spelling
		if err == nil && !has(`"space":"00"`) && !has(`,"wide":{`) && !v.log.users {
			continue
		}
		_, ops, err := opsIn(log, v.next, line, err)
		if err != nil {
			return records, err
		}
		v.outdated = slices.ContainsFunc(ops, v.log.couldKeep)
	}
	if v.outdated {
		return records, ErrOutdated
	}
	return records, nil
}

// watchedLog notes what is looked up for single values, so that the facts of other values do not outdate a verdict.
type watchedLog struct {
	VaultLog
	ctx   context.Context
	seed  maphash.Seed
	keys  map[uint64]bool // by their hashes; a collision only outdates the verdict
	under map[string]bool // prefixes of stored keys
	users bool            // some are not facts
	stamp string          // the highest key of a time stamp that a search has reached

	fileMeta bool // the own date of some file was looked up, which any later metadata could change
}

func (w *watchedLog) Line(seq uint64) ([]byte, error) {
	if err := w.ctx.Err(); err != nil {
		return nil, err
	}
	return w.VaultLog.Line(seq)
}

func (w *watchedLog) Fact(key string) (Fact, error) {
	w.keys[maphash.String(w.seed, key)] = true
	return w.VaultLog.Fact(key)
}

func (w *watchedLog) UserValue(key string) (Use, error) {
	w.keys[maphash.String(w.seed, key)], w.users = true, true
	return w.VaultLog.UserValue(key)
}

// Versions notes the versions that it yields. If one of them is hidden later, an older one may be current again.
func (w *watchedLog) Versions(key []byte, upTo uint64) iter.Seq2[Version, error] {
	return func(yield func(Version, error) bool) {
		for v, err := range w.VaultLog.Versions(key, upTo) {
			if w.watch(HiddenKey(key, v.N)); !yield(v, err) {
				return
			}
		}
	}
}

// watch notes a stored key, the name of a hidden version, or the id of an artifact that no later record may repeat.
func (w *watchedLog) watch(name []byte) { w.keys[maphash.Bytes(w.seed, name)], w.users = true, true }

// watchAll notes a prefix of stored keys under which no later record may write.
func (w *watchedLog) watchAll(prefix []byte) {
	if w.under == nil {
		w.under = map[string]bool{}
	}
	w.under[string(prefix)], w.users = true, true
}

// watches reports whether a stored key or one of its prefixes was noted.
func (w *watchedLog) watches(key []byte) bool {
	for n := 1; len(w.under) > 0 && n <= len(key); n++ {
		if w.under[string(key[:n])] {
			return true
		}
	}
	return w.keys[maphash.Bytes(w.seed, key)]
}

func (w *watchedLog) FirstFact(prefix, from string) (Fact, error) {
	f, err := w.VaultLog.FirstFact(prefix, from)
	if prefix == stampkeys.StampPrefix {
		if w.stamp = max(w.stamp, f.Key); f.Seq == 0 {
			w.stamp = "\xff"
		}
	}
	return f, err
}

// couldKeep reports whether a later op could keep a value that was judged. Every fact could, unless it is named here.
func (w *watchedLog) couldKeep(op record.Op) bool {
	if id := (&Use{Op: &op}).Artifact(); w.users && op.HasValue() && w.keys[maphash.Bytes(w.seed, id[:])] {
		return true
	}
	if w.fileMeta && IsFileMeta(&op) || w.users && op.Kind.WritesKey() && w.watches(op.StoredKey()) {
		return true
	}
	if !IsInput(&op) {
		return w.users && op.Kind.WritesKey() && (KindOf(&op) == LaneOrigin || op.Space == record.SpaceHidden) && w.keys[maphash.Bytes(w.seed, op.Key)]
	}
	key := string(op.Key)
	under := func(prefixes ...string) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
	}
	switch {
	case under(LockPrefix, VersionHolds, UntilPrefix, EventPrefix):
		return w.keys[maphash.String(w.seed, key)]
	case under(stampkeys.StampPrefix):
		return key <= w.stamp
	case under(stampkeys.Prefix):
		return key == stampkeys.Settings // the newest stamp counts through [Reader.Now]
	case under(MarkerPrefix, SubjectPrefix, SharedPrefix): // a shred judges the new values of its keys when it commits
		return false
	}
	return !under(ShredPrefix, DisposePrefix, ReleasePrefix) && key != ErasureKey && key != DisposalKey && key != OverrideKey
}
