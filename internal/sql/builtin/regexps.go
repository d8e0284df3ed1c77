package builtin

import (
	"strings"

	"graven/internal/sql/sqlstate"
)

// regexps are functions of regular expressions, with options or without.
func regexps(m Registry) {
	add := func(name, ret string, do func(re finder, text string) (any, error)) {
		f := func(e *Env, a []any) (any, error) {
			re, all, err := expression(e, a[0].(string), a[1].(string), a[2:]...)
			if err != nil {
				return nil, err
			}
			if all {
				return nil, sqlstate.New(sqlstate.InvalidParameter, "%s() does not support the \"global\" option", name)
			}
			return do(re, a[0].(string))
		}
		m.Add(name, "text text", ret, f)
		m.Add(name, "text text text", ret, f)
	}
	add("regexp_match", "text[]", func(re finder, text string) (any, error) {
		found, err := fits(re, false)
		if len(found) == 0 {
			return nil, err
		}
		return captured(text, found[0]), nil
	})
	add("regexp_like", "boolean", func(re finder, _ string) (any, error) {
		found, err := fits(re, false)
		return len(found) > 0, err
	})
	add("regexp_split_to_array", "text[]", func(re finder, text string) (any, error) { return between(re, text) })
}

// regexpSets are those that return rows.
func regexpSets(m Registry) {
	for _, args := range []string{"text text", "text text text"} {
		m.Add("regexp_matches", args, "text[]", func(e *Env, a []any) (any, error) {
			text := a[0].(string)
			re, all, err := expression(e, text, a[1].(string), a[2:]...)
			if err != nil {
				return nil, err
			}
			found, err := fits(re, all)
			return Rows(func(yield func([]any) bool) {
				for _, at := range found {
					if !yield([]any{captured(text, at)}) {
						return
					}
				}
			}), err
		})
		m.Add("regexp_split_to_table", args, "text", func(e *Env, a []any) (any, error) {
			re, all, err := expression(e, a[0].(string), a[1].(string), a[2:]...)
			if err != nil {
				return nil, err
			}
			if all {
				return nil, sqlstate.New(sqlstate.InvalidParameter, "regexp_split_to_table() does not support the \"global\" option")
			}
			list, err := between(re, a[0].(string))
			return Each(list), err
		})
		m.Add("string_to_table", args, "text", func(_ *Env, a []any) (any, error) {
			list, err := split(nil, a)
			parts, _ := list.([]any)
			return Each(parts), err
		}).Lenient = true
	}
}

// expression reads a regular expression and its options, which may be missing. all: they have g.
func expression(e *Env, text, pattern string, options ...any) (re finder, all bool, err error) {
	flags := ""
	for _, list := range options {
		for _, o := range list.(string) {
			switch {
			case o == 'g':
				all = true
			case o == 'i':
				flags = "(?i)"
			case o == 'c':
				flags = ""
			case o == 's': // as it is anyway
			case strings.ContainsRune("bemnpqtwx", o):
				return re, false, sqlstate.New(sqlstate.FeatureNotSupported, "option %q of a regular expression is not supported", string(o))
			default:
				return re, false, sqlstate.New(sqlstate.InvalidParameter, "invalid regular expression option: %q", string(o))
			}
		}
	}
	re, err = compileToExtract(e, flags, pattern, text)
	return re, all, err
}

// fits are where an expression fits: the first one, or all.
func fits(re finder, all bool) ([][]int, error) {
	limit := 1
	if all {
		limit = MaxValue / (24 + 16*(1+re.groups)) // each place takes so many bytes
	}
	found, err := re.find(limit)
	if err != nil {
		return nil, err
	}
	if all && len(found) == limit {
		return nil, sqlstate.New(sqlstate.LimitExceeded, "the regular expression matches more than %d times", limit)
	}
	return found, nil
}

// captured is what the parentheses hold at a place, or all that fits there if there are none.
func captured(text string, at []int) (found []any) {
	if len(at) > 2 {
		at = at[2:]
	}
	for ; len(at) > 0; at = at[2:] {
		if at[0] < 0 {
			found = append(found, nil)
			continue
		}
		found = append(found, text[at[0]:at[1]])
	}
	return found
}

// between is what stands between the places. Where nothing fits, a text is cut only within.
func between(re finder, text string) (list []any, err error) {
	found, err := fits(re, true)
	last := 0
	for _, at := range found {
		if at[1] > at[0] || at[0] > last && at[0] < len(text) {
			list = append(list, text[last:at[0]])
			last = at[1]
		}
	}
	return append(list, text[last:]), err
}
