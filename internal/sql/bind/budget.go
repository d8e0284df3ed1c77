package bind

import (
	"reflect"

	"graven/internal/sql/engine"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
)

// Estimates of the memory that reading and planning a statement take, in bytes.
const (
	bytesPerToken    = 32  // while the statement is parsed
	treeBytesOfToken = 48  // for as long as the syntax tree is kept
	bytesPerNode     = 512 // for a checked expression and the engine's program for it, without its text
	bytesPerConstant = 160
)

// errStatementMemory is returned when a statement does not fit in the memory that all sessions share.
func errStatementMemory() error {
	err := sqlstate.New(sqlstate.OutOfMemory, "out of memory: parsing and planning the statement need more memory than is available to it")
	err.Hint = "Split the statement, load rows with COPY, or pass a long list as one array parameter. If other large statements are running or prepared, try again later."
	return err
}

// ParseCounted parses a text. The tree of a long one counts against the engine's memory until nobody refers to it.
func ParseCounted(text string, engines func() (*engine.Engine, error)) ([]syntax.Parsed, error) {
	if len(text)*(bytesPerToken+treeBytesOfToken) < engine.CountedBy {
		return syntax.Parse(text)
	}
	e, err := engines()
	if err != nil {
		return nil, err
	}
	tokens := int64(len(text) / 2)
	if len(text) > 256<<10 { // counting takes time, but a long text may be one literal
		tokens = int64(syntax.Tokens(text))
	}
	taken, tree := tokens*(bytesPerToken+treeBytesOfToken), tokens*treeBytesOfToken
	if !e.Memory.Change(0, taken) {
		return nil, errStatementMemory()
	}
	defer func() { e.Memory.Change(taken, 0) }()
	list, err := syntax.Parse(text)
	if err != nil || len(list) == 0 {
		return list, err
	}
	taken -= tree
	// Callers keep a single statement without its list.
	if root := reflect.ValueOf(list[0].Statement); len(list) == 1 && root.Kind() == reflect.Pointer && root.Type().Elem().Size() > 0 {
		engine.Attach(&e.Memory, (*byte)(root.UnsafePointer()), tree)
	} else {
		engine.Attach(&e.Memory, &list[0], tree)
	}
	return list, nil
}

// budget is the memory that a binder has used.
type budget struct {
	counted int64 // against the engine's memory
	pending int64 // too little to count yet
	owners  []any // keeps all that was counted alive while the binder is
}

// size estimates the memory of a checked expression without its operands.
func (n *Node) size() int {
	if n.IsConst {
		return bytesPerConstant + len(n.Key)
	}
	return bytesPerNode + 2*len(n.Key)
}

// spend counts bytes that were allocated for a statement. They are counted in steps of [engine.CountedBy], each for
// as long as the owner that completed it is reachable. So a plan that keeps its expressions keeps its share.
func spend[T any](b *Binder, owner *T, bytes int) error {
	if err := b.host.Interrupted(); err != nil {
		return err
	}
	m := &b.budget
	if m.pending += int64(bytes); m.pending < engine.CountedBy {
		return nil
	}
	if !engine.Hold(b.host.Made().Memory, owner, m.counted, m.pending) {
		return errStatementMemory()
	}
	m.counted, m.pending, m.owners = m.counted+m.pending, 0, append(m.owners, owner)
	return nil
}

// maxWidth is the most columns that the engine allows. Its limits on tables, arguments and chained conditions are lower.
const maxWidth = 2000

// checkWidth refuses a list that the engine would refuse, before work that grows faster than the list is done for it.
func checkWidth(n int, what string) error {
	if n > maxWidth {
		return sqlstate.New(sqlstate.TooComplex, "the statement exceeds a limit: too many %s", what)
	}
	return nil
}
