package data

import (
	"cmp"
	"fmt"
	"slices"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/record"
)

// summary is what a record says, in short.
func summary(rec *record.Record) string {
	switch b := rec.Body.(type) {
	case *record.Genesis:
		return fmt.Sprintf("vault %s, origin %s", b.Name, b.Origin)
	case *record.Commit:
		return fmt.Sprintf("height %d, root of the earlier records %v", b.Height, b.Root)
	case *record.Tx:
		if b.Wide != nil {
			return fmt.Sprintf("%d ops", b.Wide.Count)
		}
		if text := cmp.Or(factsSummary(b.Ops), stampsSummary(b.Ops)); text != "" {
			return text
		}
		// What it did says more than what it demanded.
		return opsText(b.Ops, max(0, slices.IndexFunc(b.Ops, func(op record.Op) bool { return op.Kind != record.OpIf })))
	case *record.Block:
		return fmt.Sprintf("%s block, %d artifacts, %v", b.Class, b.Count, b.ID)
	case *record.Document:
		return fmt.Sprintf("number %d, %v", b.Number, b.Doc)
	}
	return ""
}

// opsText describes one op of a transaction and counts the others.
func opsText(ops []record.Op, shown int) string {
	if n := len(ops) - 1 - countReasons(ops[shown+1:]); n > 0 {
		return fmt.Sprintf("%s, and %d more", opText(&ops[shown]), n)
	}
	return opText(&ops[shown])
}

// keyOf is the key of an op as it is shown: one of another space than users' says so, as in the
// subject of a proof.
func keyOf(op *record.Op) string {
	if op.Space != record.SpaceUser {
		return fmt.Sprintf("space:%02x:%s", op.Space, cli.FormatKey(op.Key))
	}
	return cli.FormatKey(op.Key)
}

func opText(op *record.Op) string {
	if text := cmp.Or(factText(op), stampText(op)); text != "" {
		return text
	}
	only, encrypted := "", ""
	if op.Enc != "" {
		encrypted = " encrypted"
	}
	if op.If != nil {
		only = " if " + condText(op.If)
	}
	switch op.Kind {
	case record.OpPut:
		return fmt.Sprintf("put %s (%d bytes%s, version %d)%s", keyOf(op), op.Size, encrypted, op.N, only)
	case record.OpDelete:
		return "delete " + keyOf(op) + only
	case record.OpAppend:
		if op.IsReason() {
			return fmt.Sprintf("reason (%d bytes%s)", op.Size, encrypted)
		}
		if op.IsClaimedActor() {
			return fmt.Sprintf("claimed actor (%d bytes%s)", op.Size, encrypted)
		}
		return fmt.Sprintf("append %v (%d bytes%s)", op.Value, op.Size, encrypted)
	case record.OpIf:
		if op.If != nil {
			return "if " + keyOf(op) + " is " + condText(op.If)
		}
		return fmt.Sprintf("if nothing changed from %q to %q since %d", op.From, op.To, op.Since)
	}
	return fmt.Sprint("an op of kind ", op.Kind)
}

// condText is a condition on a key in words.
func condText(c *record.Cond) string {
	switch c.Kind {
	case record.Absent:
		return "absent"
	case record.Present:
		return "present"
	case record.AtSeq:
		return fmt.Sprintf("at seq %d", c.Seq)
	case record.HasValue:
		return c.Value.String()
	}
	return "?"
}
