package bind

import (
	"slices"
	"strings"

	"graven/internal/sql/builtin"
	"graven/internal/sql/ctype"
	"graven/internal/sql/syntax"
)

// An operation that depends on letter case or on classes of characters is bound to one rule: [Binder.Ctype], or C if it
// has COLLATE "C". The rule is part of the node's key. So an index serves a query exactly where both have the same rule.

// DependsOnCtype reports whether the value of stored text may depend on the rule.
func DependsOnCtype(text string) bool {
	x, err := syntax.ParseExpr(text)
	return err == nil && HasCtypeOperation(x) // otherwise it is empty, or binding it reports the error
}

// HasCtypeOperation is [DependsOnCtype] for a statement or an expression.
func HasCtypeOperation(tree any) bool { return contains(tree, usesCtype) }

// usesCtype is [DependsOnCtype] for one operator or call, without its operands. Stored definitions name their rule
// only where it returns true, so it must keep doing so for every operation whose result can differ.
func usesCtype(x any) bool {
	switch x := x.(type) {
	case *syntax.Binary:
		if x.Op == "~" || x.Op == "!~" {
			return !x.CollateC && !constantThat(x.R, hasNoClasses)
		}
		return !x.CollateC && syntax.UsesCtype(x.Op)
	case *syntax.Quantified:
		return !x.CollateC && syntax.UsesCtype(x.Op)
	case *syntax.Call:
		return !x.CollateC && !x.Slice && syntax.UsesCtype(x.Name.Name) && !hasPlainPattern(x)
	}
	return false
}

// hasPlainPattern reports whether a call is certain to have no class, word boundary or flag i in a regular expression.
func hasPlainPattern(call *syntax.Call) bool {
	name, flags := call.Name.Name, 2 // the position of the flags
	switch {
	case name == "substring" && !extractsMatch(call):
		return true
	case name == "regexp_replace":
		flags++
	case name == "similar_to" && len(call.Args) > 2: // another escape character may spell a class
		return false
	}
	if len(call.Args) < 2 || name == "ilike_escape" || !constantThat(call.Args[1], hasNoClasses) {
		return false
	}
	return len(call.Args) <= flags || constantThat(call.Args[flags], func(text string) bool { return !strings.Contains(text, "i") })
}

func hasNoClasses(pattern string) bool {
	marks := []string{`\w`, `\W`, `\s`, `\S`, `\y`, `\Y`, "[:", "(?i"}
	return !slices.ContainsFunc(marks, func(mark string) bool { return strings.Contains(pattern, mark) })
}

// enter notes the rule of an operator or a call that is about to be checked. Pass its result to leave.
func (b *Binder) enter(x syntax.Expr) (outer ctype.Rule) {
	outer, b.operation = b.operation, ctype.C
	if b.Ctype != ctype.C && usesCtype(x) {
		b.operation = b.Ctype
	}
	return outer
}

func (b *Binder) leave(outer ctype.Rule) { b.operation = outer }

// ruled returns a function under the rule of the operation that is being checked, and its name for the key of a node.
func (b *Binder) ruled(name string, do builtin.Function) (string, builtin.Function) {
	if b.operation == ctype.C || !syntax.UsesCtype(name) {
		return name, do
	}
	env := &builtin.Env{Host: b.Env.Host, Ctype: b.operation}
	return name + " " + string(b.operation), func(_ *builtin.Env, args []any) (any, error) { return do(env, args) }
}
