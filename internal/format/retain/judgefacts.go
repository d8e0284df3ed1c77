package retain

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
)

// factJudge decides about the facts of one transaction. Every rule looks at the log before the transaction.
type factJudge struct {
	log           Log
	tx            *Tx
	before, after Classes
	encrypted     bool                         // the transaction has encrypted values
	written       map[string]record.OpKind     // its facts
	listed        map[DataKey]bool             // the data keys that it lists under their subjects
	marked        map[encryption.KeyID]DataKey // those that have got their first marker
	reader        *Reader                      // made when it is needed
}

// change is one op on a fact.
type change struct {
	op   int
	key  string
	put  bool
	last Fact // the version before
}

func (j *factJudge) run() (Classes, error) {
	j.listed, j.marked = map[DataKey]bool{}, map[encryption.KeyID]DataKey{}
	for i := range j.tx.Ops {
		if op := &j.tx.Ops[i]; IsFact(op) {
			j.written[string(op.Key)] = op.Kind
			if b, _, err := ParseListing(string(op.Key)); err == nil && strings.HasPrefix(string(op.Key), SubjectPrefix) {
				j.listed[b] = true
			}
		}
	}
	if j.tx.Class != j.tx.DefaultClass {
		return j.before, breach("a transaction with retention facts must have the vault's default class")
	}
	for i := range j.tx.Ops {
		op := &j.tx.Ops[i]
		if !IsFact(op) {
			continue
		}
		c := change{op: i, key: string(op.Key), put: op.Kind == record.OpPut}
		var err error
		if c.last, err = j.log.Fact(c.key); err == nil {
			err = j.judge(c)
		}
		if err != nil {
			return j.before, err
		}
	}
	if err := j.limitsReachTables(); err != nil {
		return j.before, err
	}
	if err := j.approved(); err != nil {
		return j.before, err
	}
	return j.after, nil
}

// malformed is the breach of a fact that no version of this program writes.
func (c change) malformed(why any) error { return breach("the fact %q is not valid: %v", c.key, why) }

func (j *factJudge) judge(c change) error {
	under := func(prefix string) bool { return strings.HasPrefix(c.key, prefix) }
	switch {
	case !c.put && !c.last.Live && c.key != ClockJumpKey: // a confirmation need not know whether there was a jump
		return c.malformed("it is deleted although it does not exist")
	case under(HoldPrefix):
		return j.hold(c)
	case under(LockPrefix):
		return j.lock(c)
	case under(BindPrefix):
		return j.binding(c)
	case under(ApprovalPrefix):
		return j.approval(c)
	case under(MarkerPrefix):
		return j.marker(c)
	case c.key == ClockJumpKey || c.key == ClockBehindKey:
		return j.clock(c)
	case !c.put:
		return c.malformed("it cannot be deleted")
	case under(SubjectPrefix):
		return j.listing(c)
	case under(SharedPrefix):
		return j.shared(c)
	case under(TablePrefix):
		return j.tableMarker(c)
	case under(ShredPrefix):
		return j.shred(c)
	case under(LostPrefix):
		return j.lost(c)
	case under(DisposePrefix), c.key == DisposalKey:
		return j.dispose(c)
	case under(DestroyPrefix):
		return j.destroy(c)
	case under(DestroyMetadataPrefix):
		return j.destroyMetadata(c)
	case (c.key == PruningKey || c.key == ExpiringKey || c.key == RecordsKey || c.key == LimitsKey) && j.tx.Ops[c.op].Size == 0:
		return nil
	}
	n, err := j.note(c)
	switch {
	case err != nil:
		return err
	case under(ClassPrefix):
		return j.class(c, n.Class)
	case under(UntilPrefix):
		return j.extension(c, n)
	case under(EventPrefix):
		return j.event(c)
	case under(ReopenPrefix):
		_, err := j.undated(c, ReopenPrefix)
		return err
	case under(ReleasePrefix), c.key == OverrideKey, c.key == WriteOffKey:
		return needsReason(n)
	case c.key == ApproversKey:
		return j.approvers(c, n)
	case c.key == LifecycleKey:
		return j.lifecycle(c, n)
	case c.key == PseudonymKey:
		return j.pseudonyms(c, n)
	case c.key == ErasureKey, c.key == ClockConfirmKey:
		return nil
	}
	return c.malformed("it is of no known kind")
}

func (j *factJudge) note(c change) (Note, error) {
	if op := &j.tx.Ops[c.op]; op.Size > MaxFact || op.Chunks != nil {
		return Note{}, c.malformed("its value is too long")
	}
	text, err := j.tx.Value(c.op)
	if err != nil {
		return Note{}, err
	}
	n, err := ParseNote(text)
	if err == nil && n.Mode != "" && !strings.HasPrefix(c.key, LockPrefix) {
		err = errors.New("only a lock has a mode")
	}
	if err == nil && n.Binding != nil && !strings.HasPrefix(c.key, BindPrefix) {
		err = errors.New("it is no binding")
	}
	if err == nil && n.Prune != nil && c.key != LifecycleKey {
		err = errors.New("it has rules of pruning")
	}
	if err == nil && n.Expiring() && !j.puts(ExpiringKey) {
		err = errors.New("a rule that deletes current values must be put with " + ExpiringKey)
	}
	if err == nil && n.NeedsRecords() && !j.puts(RecordsKey) {
		err = errors.New("it must be put with " + RecordsKey)
	}
	if err == nil && n.hasLimit() && !j.puts(LimitsKey) {
		err = errors.New("it must be put with " + LimitsKey)
	}
	if err = cmp.Or(err, n.checkApprovalFields(c.key)); err != nil {
		return n, c.malformed(err)
	}
	return n, nil
}

// puts reports whether the transaction puts a fact.
func (j *factJudge) puts(key string) bool { return j.written[key] == record.OpPut }

func needsReason(n Note) error {
	if strings.TrimSpace(n.Reason) == "" {
		return breach("a write-off, a hold, a release and an override each require a reason")
	}
	return nil
}

func (j *factJudge) class(c change, next *retention.Class) error {
	if next == nil || c.key != ClassPrefix+next.Name {
		return c.malformed("its value is not that class")
	}
	if err := next.Check(); err != nil {
		return c.malformed(err)
	}
	if next.Closed && next.Name == j.tx.DefaultClass {
		return breach("the default class %q cannot be closed", next.Name).because(errreason.ClassRule)
	}
	if next.Encrypt && !j.puts(PseudonymKey) {
		if f, err := j.log.Fact(PseudonymKey); err != nil {
			return err
		} else if !f.Live {
			return c.malformed("an encrypted class requires the fact " + PseudonymKey)
		}
	}
	if !next.PruneAfter.IsZero() && !j.puts(PruningKey) {
		return c.malformed("a class that prunes must be put with " + PruningKey)
	}
	j.after = j.after.with(next, j.log.Next())
	earlier := j.before.Get(next.Name)
	if earlier == nil {
		return nil
	}
	weaker := next.Weakens(earlier)
	switch {
	case earlier.Encrypt && !next.Encrypt:
		return breach("class %q is encrypted, and that cannot be switched off", next.Name).because(errreason.ClassRule)
	case earlier.Closed && !next.Closed:
		return breach("class %q is closed, and cannot be opened again", next.Name).because(errreason.ClassRule)
	case next.FromOwnDate && !earlier.FromOwnDate:
		return breach("class %q exists already, and only a new class can count from a record's own date", next.Name).because(errreason.ClassRule)
	case weaker == "":
		return nil
	case earlier.Mode == retention.Compliance:
		return breach("class %q is in compliance mode, so nobody can make this change: %s", next.Name, weaker).because(errreason.ClassRule)
	case !j.puts(OverrideKey):
		return breach("class %q is in governance mode, so this change requires an override with a reason: %s", next.Name, weaker).because(errreason.NeedsOverride)
	case len(earlier.Officers) > 0 && !slices.Contains(earlier.Officers, j.tx.Actor):
		return breach("actor %q is not among the officers %q, who alone can override class %q", j.tx.Actor, earlier.Officers, next.Name).because(errreason.ClassRule)
	}
	return nil
}

func (j *factJudge) pseudonyms(c change, n Note) error {
	id, err := encryption.ParseKeyID(n.DataKey)
	if err != nil {
		return c.malformed(err)
	}
	if c.last.Seq != 0 {
		return j.nextPseudonyms(c, id)
	}
	return nil
}

func (j *factJudge) hold(c change) error {
	matter, s, err := ParseHoldKey(c.key)
	switch {
	case err != nil:
		return c.malformed(err)
	case !c.put && !j.puts(ReleasePrefix+matter):
		return c.malformed("it is deleted without a release")
	case !c.put:
		return nil
	case c.last.Live:
		return breach("the legal hold %q already covers %v, since record %d", matter, s, c.last.Seq).because(errreason.AlreadyHeld)
	}
	n, err := j.note(c)
	if err != nil {
		return err
	}
	return cmp.Or(needsReason(n), j.tracked(c, s))
}

// undated returns the scope of an extension, an event or a reopening, whose key has a prefix.
func (j *factJudge) undated(c change, prefix string) (retention.Scope, error) {
	s, err := parseScope(strings.TrimPrefix(c.key, prefix))
	switch {
	case err != nil:
		return s, c.malformed(err)
	case s.Kind == retention.OfDates:
		return s, breach("only a hold can have a range of dates")
	}
	return s, j.tracked(c, s)
}

func (j *factJudge) extension(c change, n Note) error {
	s, err := j.undated(c, UntilPrefix)
	if err != nil {
		return err
	}
	if n.Until.IsZero() {
		return c.malformed("it has no time")
	}
	if !c.last.Live {
		return nil
	}
	earlier, err := NoteOf(j.log, c.last)
	if err == nil && n.Until.Before(earlier.Until) {
		return breach("record %d keeps %v until %s, and that cannot be shortened", c.last.Seq, s, timeText(earlier.Until)).because(errreason.PeriodFixed)
	}
	return err
}

func (j *factJudge) clock(c change) error {
	switch {
	case !c.put && c.key == ClockJumpKey && !j.puts(ClockConfirmKey):
		return c.malformed("it is deleted without a confirmation")
	case !c.put:
		return nil
	case c.last.Live:
		return c.malformed("it exists already")
	}
	_, err := j.note(c)
	return err
}

func (j *factJudge) marker(c change) error {
	b, err := ParseMarker(c.key)
	switch {
	case err != nil:
		return c.malformed(err)
	case !c.put && !j.puts(ShredPrefix+b.ID.String()):
		return c.malformed("it is deleted without a shred")
	case !c.put || c.last.Live:
		return nil
	}
	_, earlier, err := MarkerOf(j.log, b.ID)
	if err != nil {
		return err
	}
	pseudonyms, err := j.log.Fact(PseudonymKey)
	reserved, _ := Note{DataKey: b.ID.String()}.Encode() // it has no reason that could be too long
	switch class := j.before.Get(b.Class); {
	case err != nil:
		return err
	case earlier.Seq != 0 || j.marked[b.ID] != DataKey{} || pseudonyms.Value == record.IDOf(reserved):
		return c.malformed("the data key is taken")
	case class == nil || !class.Encrypt:
		return c.malformed("its class is not encrypted")
	case !j.listed[b]:
		return c.malformed("the data key is not listed under its subject")
	}
	j.marked[b.ID] = b
	return nil
}

func (j *factJudge) listing(c change) error {
	b, _, err := ParseListing(c.key)
	if err != nil {
		return c.malformed(err)
	}
	marker, err := j.log.Fact(b.Marker())
	if err == nil && (marker.Seq != 0 || !j.puts(b.Marker())) {
		return c.malformed("it is not written together with the first marker of its data key")
	}
	return err
}

// now sets j.reader, and returns the time against which periods are compared.
func (j *factJudge) now() (now time.Time, err error) {
	if j.reader == nil {
		if j.reader, err = NewReader(j.log, j.before); err != nil {
			return now, err
		}
		j.reader.recorded = !j.tx.New
	}
	return j.reader.Now(j.tx.Time)
}

func (j *factJudge) shred(c change) error {
	id, err := encryption.ParseKeyID(strings.TrimPrefix(c.key, ShredPrefix))
	if err != nil {
		return c.malformed(err)
	}
	b, marker, err := MarkerOf(j.log, id)
	switch {
	case err != nil:
		return err
	case !marker.Live:
		return &Breach{Text: fmt.Sprintf("data key %v is not in use, or is shredded already", id), Stale: true}
	case j.written[marker.Key] != record.OpDelete || !j.puts(ErasureKey) || j.encrypted:
		return c.malformed("a shred must delete the key's marker and put " + ErasureKey + ", and cannot write encrypted values")
	}
	return j.appraiseKey(c, marker, func(from uint64, now time.Time) error { return j.unkept(b, from, now) })
}

// appraiseKey is [factJudge.appraise] for a check of the values that a data key has in record from or later.
func (j *factJudge) appraiseKey(c change, marker Fact, check func(from uint64, now time.Time) error) error {
	err := j.appraise(c, func(now time.Time) error { return check(0, now) })
	v := j.tx.Verdict
	if err != nil || v == nil || v.log.Next() == j.log.Next() || marker.Seq+Window < v.log.Next() {
		return err
	}
	now, err := j.now()
	if err != nil {
		return err
	}
	return check(v.log.Next(), now) // the key may have got values since the verdict
}

// unkept refuses to shred a data key if one of its values in record from or later must be kept.
func (j *factJudge) unkept(b DataKey, from uint64, now time.Time) error {
	rules, err := j.reader.Obstacles(b, from, now)
	if err == nil && len(rules) > 0 {
		return Retained("data key "+b.ID.String(), rules)
	}
	return err
}
