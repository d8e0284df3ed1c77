package bind

import (
	"slices"
	"strings"

	"graven/internal/sql/builtin"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// HasEarlierRegexps reports whether an index's entries follow the rules by which release 0.2.0 chose the matches and
// groups of regular expressions, and may differ under PostgreSQL's. Writers keep to those rules for such an index, so
// it stays intact. Queries do not use it.
func HasEarlierRegexps(x *tables.Index) bool {
	return !x.PostgresRegexps && x.Computed() && !x.Unbuilt &&
		(dependsOnRules(x.Where) || slices.ContainsFunc(x.Keys, func(k tables.Key) bool { return dependsOnRules(k.Expr) }))
}

func dependsOnRules(text string) (depends bool) {
	lower := strings.ToLower(text)
	if !slices.ContainsFunc([]string{"regexp_", "substring", "similar", "~"}, func(word string) bool { return strings.Contains(lower, word) }) {
		return false
	}
	x, err := syntax.ParseExpr(text)
	if err != nil {
		return false // binding the index reports it
	}
	syntax.Walk(x, func(x any) bool {
		depends = depends || !asBefore(x)
		return true
	})
	return depends
}

// asBefore reports whether one operator or call is certain to have the same result under both rules.
func asBefore(x any) bool {
	operators := []string{"~", "~*", "!~", "!~*"}
	switch x := x.(type) {
	case *syntax.Binary:
		return !slices.Contains(operators, x.Op) || constantThat(x.R, builtin.TestsAsBefore)
	case *syntax.Quantified:
		return !slices.Contains(operators, x.Op)
	case *syntax.Call:
		switch name := x.Name.Name; {
		case extractsMatch(x):
			return constantThat(x.Args[1], builtin.MatchesAsBefore)
		case name == "regexp_like" && len(x.Args) >= 2:
			return constantThat(x.Args[1], builtin.TestsAsBefore)
		case name == "similar_to" && len(x.Args) >= 2:
			with := func(escape string) bool {
				return constantThat(x.Args[1], func(pattern string) bool { return builtin.SimilarAsBefore(pattern, escape) })
			}
			return len(x.Args) == 2 && with(`\`) || len(x.Args) == 3 && constantThat(x.Args[2], with)
		}
	}
	return true
}

func constantThat(x syntax.Expr, holds func(text string) bool) bool {
	c, is := withoutTextCasts(x).(*syntax.Const)
	return is && holds(c.Text)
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
