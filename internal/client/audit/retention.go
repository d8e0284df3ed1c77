package audit

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"graven/internal/format/formatgate"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/format/stampkeys"
)

// savedRetention is the part of [retentionWatch] that tables.json holds.
type savedRetention struct {
	// Seen is how many records the watch had seen without knowing the rule to be in force.
	Seen uint64 `json:"seen"`
	// Unread are the genesis and policy records among those whose documents were not needed yet.
	Unread []uint64 `json:"unread,omitempty"`
	// Occupied is the first record that wrote a key under "retention/" as an ordinary key, or 0.
	Occupied uint64 `json:"occupied,omitempty"`
	// Class is the vault's default class.
	Class string `json:"class,omitempty"`
	// Stamped is the first record that wrote a key of time stamps, or 0.
	Stamped uint64 `json:"stamped,omitempty"`
	// Since is 0 until the rule is applied, which it is from record Seen on. It is then the first record whose keys the rule
	// reads, and from then on the facts have the position.
	Since uint64 `json:"since,omitempty"`
	// Classes caches the values of the classes' facts by their keys. An entry is used only if it has the right hash.
	Classes map[string]string `json:"classes,omitempty"`
}

// fits reports whether the state can be that of a log with so many records.
func (s *savedRetention) fits(size uint64) bool {
	return s.Seen <= size && max(s.Since, s.Stamped) <= s.Seen && (s.Seen == 0 || s.Class != "") &&
		!slices.ContainsFunc(s.Unread, func(seq uint64) bool { return seq >= s.Seen })
}

// retentionWatch applies the rule of package [retain] to the records of a vault.
//
// No transaction can breach the rule before one has written a fact or an encrypted value. So until then the watch only
// notes where the policies are, and looks for unknown features. At that record it requires them. If any has the feature,
// the rule applies for good, whatever later policies say. Whatever the server then withholds ends the round. If the vault
// had time stamps before, the watch goes back once to collect their keys.
type retentionWatch struct {
	savedRetention
	size  uint64     // the records that it has seen
	facts *factStore // nil unless Since is set
	// classes are those after size records. They are read from the facts when a round first needs them.
	classes *retain.Classes
	past    lookBack
	// newer is why the watch has stopped for this round; see unlessNewer.
	newer error
}

// watchRetention applies the rule to the next record.
func (r *round) watchRetention(ctx context.Context, g proof.GroupRecord) error {
	w := &r.retention
	seq := w.size
	if err := r.knowsPolicy(ctx, g); err != nil {
		return err
	}
	if w.Since == 0 {
		begins, err := r.beginsRetention(ctx, g)
		if err != nil {
			return err
		}
		if !begins {
			w.size, w.Seen = seq+1, seq+1
			return nil
		}
		w.Since, w.Unread = cmp.Or(w.Stamped, seq), nil
		if err := r.openFacts(); err != nil || w.size > seq { // the facts may have outlived tables.json
			return err
		}
		if err := r.judgeUpTo(ctx, seq); isDamagedFacts(err) {
			return r.giveUpFacts(err)
		} else if err != nil {
			return err
		}
	}
	err := r.judgeRetention(ctx, g)
	if isDamagedFacts(err) {
		if err = r.rebuildFacts(ctx, err); err == nil {
			err = r.judgeRetention(ctx, g)
		}
	}
	return err
}

// beginsRetention reports whether the next record is the first that the rule must be applied to.
func (r *round) beginsRetention(ctx context.Context, g proof.GroupRecord) (bool, error) {
	w := &r.retention
	const system = `"space":"00","key`
	if w.size > 0 && !bytes.Contains(g.Line, []byte(`"kind":"policy"`)) && !mayContain(g, system+`":"`+retain.Prefix, system+`":"`+stampkeys.Prefix, system+`64"`, `"enc":"`) {
		return false, nil
	}
	rec, ops, err := r.opsOf(ctx, w.size, g)
	if connect.CodeOf(err) == connect.CodePermissionDenied {
		// Only an administrator gets the ops of a wide transaction with grants. Without the feature they do not matter.
		return r.readPolicies(ctx)
	}
	if err != nil {
		return false, fmt.Errorf("the ops of record %d: %w", w.size, err)
	}
	if genesis, ok := rec.Body.(*record.Genesis); ok {
		w.Class = genesis.Class
	}
	if _, ok := rec.PolicyID(); ok {
		if w.Occupied == 0 {
			w.Unread = append(w.Unread, w.size)
			return false, nil
		}
		// Keys that were never judged would count as facts, so a vault refuses this.
		retains, err := r.retains(ctx, rec)
		if retains {
			err = r.breached(w.size, g.Line, fmt.Errorf("the policy switches retention on, although record %d has written a key under %q in the system space", w.Occupied, retain.Prefix))
		}
		return false, err
	}
	if w.Stamped == 0 && slices.ContainsFunc(ops, func(op record.Op) bool { return stampkeys.Writes(&op) }) {
		w.Stamped = w.size
	}
	facts := retain.HasFacts(ops)
	if !facts && !slices.ContainsFunc(ops, func(op record.Op) bool { return op.Enc != "" }) {
		return false, nil
	}
	begins, err := r.readPolicies(ctx)
	if err == nil && !begins && facts && w.Occupied == 0 {
		w.Occupied = w.size
	}
	return begins, err
}

// readPolicies reports whether one of the unread policies has the feature.
func (r *round) readPolicies(ctx context.Context) (bool, error) {
	w, begins := &r.retention, false
	for _, seq := range w.Unread { // all of them, because a later one may have an unknown feature
		line, err := r.earlierLine(seq)
		if err != nil {
			return false, err
		}
		rec, err := record.Parse(line)
		if err != nil {
			return false, found(Unsound, "record %d: %v", seq, err)
		}
		retains, err := r.retains(ctx, rec)
		if err != nil {
			return false, err
		}
		begins = begins || retains
	}
	w.Unread = nil
	return begins, nil
}

// retains reports whether the policy of a record has the feature.
func (r *round) retains(ctx context.Context, rec *record.Record) (bool, error) {
	policy, err := r.client.Policy(ctx, rec)
	switch {
	case err == nil && len(formatgate.Unknown(policy.Features)) > 0:
		return false, fmt.Errorf("%w: a newer release wrote the policy of record %d, which uses %s; upgrade Graven",
			proof.ErrUnknownVersion, rec.Seq, strings.Join(formatgate.Unknown(policy.Features), ", "))
	case err == nil:
		return slices.Contains(policy.Features, retain.Feature), nil
	case errors.Is(err, record.ErrUnknownVersion), errors.Is(err, record.ErrUnsupported):
		return false, fmt.Errorf("%w: a newer release wrote the policy of record %d (%v); upgrade Graven", proof.ErrUnknownVersion, rec.Seq, err)
	case errors.Is(err, record.ErrSyntax), errors.Is(err, record.ErrInvalid):
		return false, found(Unsound, "the policy of record %d: %v", rec.Seq, err)
	}
	return false, fmt.Errorf("the policy of record %d, which says whether the retention rules apply: %w", rec.Seq, err)
}

// judgeRetention applies the rule to the next record, and moves on unless there is an error.
func (r *round) judgeRetention(ctx context.Context, g proof.GroupRecord) error {
	w := &r.retention
	rec, ops, err := r.opsOf(ctx, w.size, g)
	before := w.size < w.Seen // the rule does not apply yet, but will read the time stamps
	if err != nil && (!before || connect.CodeOf(err) != connect.CodePermissionDenied) {
		return fmt.Errorf("the ops of record %d: %w", w.size, err)
	}
	if before {
		if err := w.facts.apply(w.size, ops); err != nil {
			return err
		}
	} else if tx, ok := rec.Body.(*record.Tx); ok {
		classes, err := r.judgeTx(factLog{r, ctx}, rec, tx, ops)
		if errors.As(err, new(*retain.Breach)) {
			return r.breached(w.size, g.Line, fmt.Errorf("the retention rules forbid it: %w", err))
		}
		if err == nil {
			err = w.facts.apply(w.size, ops)
		}
		if err != nil {
			return fmt.Errorf("applying the retention rules to record %d: %w", w.size, err)
		}
		w.classes = &classes
	}
	if w.size++; w.facts.state.Weight() > r.o.Memory/8/int64(r.o.Workers) {
		return r.writeFacts()
	}
	return nil
}

// judgeTx returns the classes after the next record.
func (r *round) judgeTx(log factLog, rec *record.Record, tx *record.Tx, ops []record.Op) (retain.Classes, error) {
	w := &r.retention
	if w.classes == nil {
		classes, err := retain.ReadClasses(log)
		if err != nil {
			return classes, err
		}
		w.classes = &classes
	}
	next := &retain.Tx{
		Actor: tx.Actor, Class: tx.Class, DefaultClass: w.Class, Ops: ops, Wide: tx.Wide != nil, Time: rec.Time,
		Value: func(i int) ([]byte, error) { return log.fetch(rec.Seq, i, &ops[i]) },
	}
	if next.Class == "" {
		next.Class = w.Class
	}
	return w.classes.Judge(log, next)
}

// rebuildFacts makes the facts again from the log, up to the watch's position. The log is not blamed for them.
func (r *round) rebuildFacts(ctx context.Context, why error) error {
	r.o.Logger.Warn("checking retention from its first record", "url", r.URL, "why", why)
	end := r.retention.size
	if err := r.resetFacts(); err != nil {
		return err
	}
	return r.judgeUpTo(ctx, end)
}

// judgeUpTo moves the watch over records that the round has passed already.
func (r *round) judgeUpTo(ctx context.Context, end uint64) (err error) {
	for w := &r.retention; err == nil && w.size < end; {
		var line []byte
		if line, err = r.earlierLine(w.size); err == nil {
			err = r.judgeRetention(ctx, proof.GroupRecord{Line: line})
		}
	}
	return err
}
