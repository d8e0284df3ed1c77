package retain

// A writer asks for more approvals than a verifier does, because release 0.3.0 wrote logs without them. It uses only the
// forms of actions that every verifier accepts.

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"graven/internal/format/appendonly"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// Writer is the [Log] of a vault that judges a new transaction.
type Writer interface {
	Log
	// VaultName returns the name of the vault in its store.
	VaultName() string
	// Revoked reports whether the actor of a record has since lost the access with which it may have been written.
	Revoked(seq uint64, now time.Time) (bool, error)
	// FilledTables returns the tables that have current rows.
	FilledTables() ([]FilledTable, error)
}

// FilledTable is a table with rows.
type FilledTable struct {
	*Definition
	Seq uint64 // the record of the definition
}

// approvals returns those that the transaction can use.
func (tx *Tx) approvals(log Log) (*approvals, error) {
	return readApprovals(log, tx.Actor, cmp.Or(tx.Dated, tx.Time), tx.New)
}

// exposesStored reports whether a new fact lets stored values expire in a way for which a verifier needs no approval.
func (j *factJudge) exposesStored(a *approvals, c change, next Note) (bool, error) {
	if !j.tx.New || !c.put || !a.required(retention.ActionShred) {
		return false, nil
	}
	switch {
	case strings.HasPrefix(c.key, EventPrefix):
		return j.before.awaitsEvents(), nil
	case next.Class != nil && closesExpiring(next.Class, j.before.Get(next.Class.Name)):
		return j.hasClearValues(c, next.Class.Name)
	case next.Class == nil && next.Binding == nil, a.writer == nil:
		return false, nil
	}
	tables, err := j.after.tablesToExpire(j.before, a.writer)
	return len(tables) > 0, err
}

func (s Classes) awaitsEvents() bool {
	return slices.ContainsFunc(s.All(), func(c retention.Class) bool { return c.FromEvent })
}

// closesExpiring reports whether new rules let a disposal destroy the clear text of a class. earlier may be nil.
func closesExpiring(c, earlier *retention.Class) bool {
	wasClosed := earlier != nil && earlier.Closed
	return c.Closed && c.Expires() && !wasClosed
}

// Closes reports whether an op puts a closed class. Judging that can take a read of the whole log.
func Closes(op *record.Op, value []byte) bool {
	if !IsFact(op) || !strings.HasPrefix(string(op.Key), ClassPrefix) {
		return false
	}
	n, err := ParseNote(value)
	return err == nil && n.Class != nil && n.Class.Closed
}

// errClearValue carries the result of a search through a [Verdict].
var errClearValue = errors.New("the class has a value in clear text")

// hasClearValues reports whether the blocks of a class have a user's value in clear text.
func (j *factJudge) hasClearValues(c change, class string) (bool, error) {
	search := func(from uint64) error {
		for u, err := range Values(j.log, j.tx.DefaultClass, map[string]bool{class: true}, from, j.log.Next()-1) {
			if err != nil {
				return err
			}
			if IsUsers(u.Op) && u.Op.Enc == "" {
				return errClearValue
			}
		}
		return nil
	}
	err := j.appraise(c, func(time.Time) error { return search(1) })
	if err == nil && j.tx.Verdict != nil {
		err = search(j.tx.Verdict.log.Next())
	}
	if errors.Is(err, errClearValue) {
		return true, nil
	}
	return false, err
}

// tablesToExpire returns the numbers of the tables whose current rows a change from earlier rules to s writes again, into a
// class in which they expire sooner.
func (s Classes) tablesToExpire(earlier Classes, w Writer) (numbers []int64, err error) {
	if !s.EverBound() {
		return nil, nil
	}
	tables, err := w.FilledTables()
	for _, t := range tables {
		b := s.TableBinding(t.Name, t.Numbers())
		if b == nil {
			continue
		}
		unchanged := b == earlier.TableBinding(t.Name, t.Numbers()) && earlier.Encrypts(b.Class)
		newSubject := b.SubjectColumn != "" && b.SubjectColumn != t.subjectColumn()
		sooner, err := s.hastensRows(w, t, b.Class, newSubject)
		if err != nil {
			return nil, err
		}
		if !unchanged && sooner {
			numbers = append(numbers, t.Number)
		}
	}
	return numbers, err
}

// hastensRows reports whether the rows of a table may expire sooner when they are written again in a class.
func (s Classes) hastensRows(log Log, t FilledTable, class string, newSubject bool) (bool, error) {
	if sooner := s.rowsExpireSooner(class, t.Class); sooner || !newSubject {
		return sooner, nil
	}
	return s.subjectMayStart(log, class)
}

// rowsExpireSooner compares the classes of two tables. One in clear text has none, and its rows never expire.
func (s Classes) rowsExpireSooner(class, than string) bool {
	return s.Encrypts(class) && endsSooner(s.Get(class), cmp.Or(s.Get(than), &retention.Class{}))
}

func setsDefault(op *record.Op) bool {
	return op.Space == record.SpaceSystem && op.Kind.WritesKey() && string(op.Key) == DefaultKey
}

func definesTable(op *record.Op) bool { return op.Kind == record.OpPut && appendonly.Defines(op) }

// HasSettings reports whether a transaction has ops that are no facts, but may need an approval.
func HasSettings(ops []record.Op) bool {
	for i := range ops {
		if setsDefault(&ops[i]) || definesTable(&ops[i]) {
			return true
		}
	}
	return false
}

// HasOverseenSettings is [HasSettings] in a log that has had approvers. The rule then reads earlier values.
func HasOverseenSettings(log Log, ops []record.Op) (bool, error) {
	if !HasSettings(ops) {
		return false, nil
	}
	approvers, err := log.Fact(ApproversKey)
	return approvers.Live, err
}

// settingsApproved refuses a new transaction in which one of those ops lacks its approval.
func (s Classes) settingsApproved(log Log, tx *Tx) error {
	if !tx.New {
		return nil
	}
	if overseen, err := HasOverseenSettings(log, tx.Ops); !overseen || err != nil {
		return err
	}
	a, err := tx.approvals(log)
	for i := 0; i < len(tx.Ops) && err == nil; i++ {
		switch op := &tx.Ops[i]; {
		case setsDefault(op) && a.required(retention.ActionOverride):
			err = a.checkDefault(tx, i)
		case definesTable(op) && op.Chunks == nil && a.required(retention.ActionShred) && a.writer != nil:
			err = s.checkTableClass(a, tx, i)
		}
	}
	return err
}

// checkDefault requires an approval if op i weakens the default retention.
func (a *approvals) checkDefault(tx *Tx, i int) error {
	last, err := a.log.Fact(DefaultKey)
	if err != nil || !last.Live {
		return err
	}
	before, err := a.log.Value(last)
	if err != nil {
		return err
	}
	after, err := tx.Value(i)
	if err != nil {
		return err
	}
	next := defaultOrNone(after)
	if !next.weakens(defaultOrNone(before)) {
		return nil
	}
	if allowed, err := a.allow(next.action(), last.Seq); allowed || err != nil {
		return err
	}
	return a.refusal(next.action())
}

// checkTableClass requires an approval if op i moves the rows of a table to a class in which they expire sooner, unless
// a binding demands that. It is the approval of such a binding, whose own record follows the change of its tables.
func (s Classes) checkTableClass(a *approvals, tx *Tx, i int) error {
	d, err := definitionIn(tx, i)
	if err != nil || !s.rowsExpireSooner(d.Class, "") {
		return err
	}
	tables, err := a.writer.FilledTables()
	was := slices.IndexFunc(tables, func(t FilledTable) bool { return slices.Contains(d.Numbers(), t.Number) })
	if err != nil || was < 0 {
		return err
	}
	newSubject := d.DataSubject != 0 && d.DataSubject != tables[was].DataSubject
	if sooner, err := s.hastensRows(a.log, tables[was], d.Class, newSubject); err != nil || !sooner {
		return err
	}
	column := "" // that the binding must name
	if d.Class == tables[was].Class {
		column = d.subjectColumn()
	}
	// Only the table's earlier name counts. A binding of an unused name has needed no approval.
	if b := s.TableBinding(tables[was].Name, tables[was].Numbers()); b != nil && demands(b, d.Class, column) {
		return nil
	}
	b := &retention.Binding{Class: d.Class, Scope: tableScope(tables[was].Name), SubjectColumn: column}
	if allowed, err := a.allowBinding(b, tables[was].Seq); allowed || err != nil {
		return err
	}
	// SQL clients print an error's code after its text, where it must not be taken for an argument.
	return breach("%v --vault %s # then repeat the statement", a.refusal(OverrideAction(BindKey(b.Scope), &Note{Binding: b})), a.writer.VaultName())
}

// allowBinding is [approvals.allow] for any binding of a class to a table, or to the whole vault.
func (a *approvals) allowBinding(wanted *retention.Binding, seq uint64) (bool, error) {
	for f, err := range a.log.Facts(ApprovalPrefix + string(retention.ActionOverride) + "/") {
		if err != nil {
			return false, err
		}
		if !f.Live || f.Seq < seq {
			continue
		}
		approval, err := NoteOf(a.log, f)
		if err != nil {
			return false, err
		}
		if !binds(*approval.Action, wanted) {
			continue
		}
		last, err := a.log.Fact(Prefix + approval.Action.Target)
		if err != nil {
			return false, err
		}
		if allowed, err := a.allow(*approval.Action, max(seq, last.Seq)); allowed || err != nil {
			return allowed, err
		}
	}
	return false, nil
}

// demands reports whether a binding has a class, and a subject column unless that is empty.
func demands(b *retention.Binding, class, column string) bool {
	return b.Class == class && b.SubjectColumn == cmp.Or(column, b.SubjectColumn)
}

func binds(action retention.Action, wanted *retention.Binding) bool {
	n, _ := ParseNote([]byte(action.To)) // it is zero for a removal
	b := n.Binding
	if b == nil || !demands(b, wanted.Class, wanted.SubjectColumn) || Prefix+action.Target != BindKey(b.Scope) {
		return false
	}
	return b.Scope == wanted.Scope || b.Scope.Value == ""
}
