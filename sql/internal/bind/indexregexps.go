package bind

import (
	"slices"
	"strings"

	"graven/sql/internal/builtin"
	"graven/sql/internal/tables"
	"graven/sql/syntax"
)

// HasEarlierRegexps reports whether an index's entries follow the rules by which release 0.2.0 chose the matches and
// groups of regular expressions, and may differ under PostgreSQL's. Writers keep to those rules for such an index, so
// it stays intact. Queries do not use it.
func HasEarlierRegexps(x *tables.Index) bool {
	return !x.PostgresRegexps && x.Computed() && !x.Unbuilt &&
		(dependsOnRules(x.Where) || slices.ContainsFunc(x.Keys, func(k tables.Key) bool { return dependsOnRules(k.Expr) }))
}

func dependsOnRules(text string) (depends bool) {
	if lower := strings.ToLower(text); !strings.Contains(lower, "regexp_") && !strings.Contains(lower, "substring") {
		return false
	}
	x, err := syntax.ParseExpr(text)
	if err != nil {
		return false // binding the index reports it
	}
	syntax.Walk(x, func(x any) bool {
		if call, ok := x.(*syntax.Call); ok && extractsMatch(call) {
			pattern, constant := withoutTextCasts(call.Args[1]).(*syntax.Const)
			depends = depends || !constant || !builtin.MatchesAsBefore(pattern.Text)
		}
		return true
	})
	return depends
}

// extractsMatch reports whether a call may use the text that its second argument matches.
func extractsMatch(call *syntax.Call) bool {
	if call.Name.Name != "substring" || len(call.Args) != 2 {
		return len(call.Args) >= 2 && slices.Contains([]string{"regexp_match", "regexp_replace", "regexp_split_to_array"}, call.Name.Name)
	}
	switch from := call.Args[1].(type) { // the usual ways to compute a position
	case *syntax.Binary:
		return from.Op != "+" && from.Op != "-"
	case *syntax.Call:
		return !slices.Contains([]string{"position", "strpos", "length"}, from.Name.Name)
	}
	return true
}
