package bind

import (
	"slices"
	"strings"
	"unicode/utf8"

	"graven/internal/sql/fastpath"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// describeEventUse tells each graven.events of a SELECT what the query needs of it.
func (b *Binder) describeEventUse(s *Scope) {
	for _, r := range s.Relations {
		if r.Events == nil {
			continue
		}
		r.Events.Limited = s.limited
		if members := membersRead(s.query, r.Name, r.Events.Event.Name); members != nil && b.take(fastpath.EventMembers) {
			r.Events.Members = members
		}
	}
}

// membersRead returns the members of a jsonb column that a query reads, or nil if it may use the column in any other way. It goes
// by names alone, so another column of that name can only add members or make it give up.
func membersRead(q *syntax.Query, table, column string) (members []string) {
	whole := false
	visit := func(x any) bool {
		switch x := x.(type) {
		case *syntax.Binary:
			name, isColumn := x.L.(*syntax.Column)
			if member, is := firstMember(x); is && isColumn && name.Name.Name == column && column != table {
				members = append(members, member)
				return false
			}
		case *syntax.Column:
			whole = whole || x.Name.Name == column || x.Name.Name == table || x.Name.Name == "*"
		case *syntax.Select:
			whole = whole || slices.ContainsFunc(x.Items, func(it syntax.Item) bool { return it.Star })
		case *syntax.Join:
			whole = whole || x.Natural || slices.Contains(x.Using, column) || x.Alias != ""
		}
		return !whole
	}
	if syntax.Walk(q, visit); whole {
		return nil
	}
	return slices.Compact(slices.Sorted(slices.Values(members)))
}

// firstMember returns the member of its left operand that an operator reads, if a literal names it.
func firstMember(x *syntax.Binary) (member string, ok bool) {
	literal, is := x.R.(*syntax.Const)
	if !is || literal.Kind != syntax.StringConst || strings.ContainsRune(literal.Text, utf8.RuneError) { // it stands for other bytes too
		return "", false
	}
	switch x.Op {
	case "->", "->>":
		return literal.Text, true
	case "#>", "#>>":
		path, _ := types.Parse(types.Type{Kind: types.Text, Array: true}, literal.Text)
		if steps, _ := path.([]any); len(steps) > 0 {
			member, ok = steps[0].(string)
		}
	}
	return member, ok
}
