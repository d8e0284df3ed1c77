package data

import (
	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/lanes"
)

// laneAuthor says who made a merged write and when, according to the record that the lane signed.
type laneAuthor struct {
	Lane  string `json:"lane"`
	Key   string `json:"key"` // the lane's verifier key
	Actor string `json:"actor"`
	Time  string `json:"time"`
}

// authors finds the authors of merged writes for a history.
type authors struct {
	a    *cli.App
	view target.View

	asked, hasLanes bool
}

// of returns nil for a version that was written at home. It tells the author on standard error, because scripts parse the
// columns of a history. An origin that cannot be verified does not hide the version.
func (s *authors) of(e ledger.Entry, tx *record.Tx) *laneAuthor {
	if tx == nil || e.Seq >= lanes.Provisional || lanes.Reserved(e.Key) {
		return nil
	}
	var o *lanes.Origin
	merged, err := s.merged(e.Seq, tx)
	if merged {
		o, err = lanes.OriginOfVersion(target.LaneReader{View: s.view}, e)
	}
	if err != nil {
		s.a.Talk("note: record %d may come from a lane, but its author cannot be verified: %s", e.Seq, cli.OneLine(err.Error()))
	}
	if o == nil {
		return nil
	}
	author := &laneAuthor{Lane: o.Name, Key: o.Key, Actor: o.Op.Record.Body.(*record.Tx).Actor, Time: cli.FormatTime(o.Op.Record.Time)}
	s.a.Talk("note: record %d was merged from lane %s, where actor %q wrote it at %s", e.Seq, cli.OneLine(author.Lane), author.Actor, author.Time)
	return author
}

// merged reports whether a transaction ends with a lane's receipt. It reads the ops of a wide one only in a vault with lanes.
func (s *authors) merged(seq uint64, tx *record.Tx) (is bool, err error) {
	ops := tx.Ops
	if tx.Wide != nil && !s.asked {
		s.asked, s.hasLanes = true, treeSource{View: s.view}.hasPrefix(retain.LaneReceipts)
	}
	if tx.Wide != nil && s.hasLanes {
		ops, err = s.view.Ops(seq)
	}
	return len(ops) > 0 && retain.KindOf(&ops[len(ops)-1]) == retain.LaneOrigin, err
}
