package bind

import "graven/internal/sql/builtin"

// unaliased returns the operand that is compared with column. If column is a catalogue's name of a database, the
// session's alias of the database becomes that name. Tools look up their tables by the name to which they connected.
func (b *Binder) unaliased(column, operand *Node) *Node {
	alias, name := b.host.DatabaseAlias(), b.host.Database()
	if alias == "" || !column.isDatabase() {
		return operand
	}
	return Apply("unaliased", operand.Typ, func(_ *builtin.Env, args []any) (any, error) {
		if args[0] == alias {
			return name, nil
		}
		return args[0], nil
	}, operand)
}

func (n *Node) isDatabase() bool { return n.isColumn() && n.Cols[0].Database }
