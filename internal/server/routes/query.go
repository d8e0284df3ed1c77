package routes

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"graven/internal/util/typo"
)

// Names that ask for another result, in the form that [resembles] expects. A route that does not
// implement one must not ignore it.
var (
	positionNames  = []string{"seq", "time", "at", "asof", "atseq", "attime", "snapshot", "after"}
	conditionNames = []string{"if", "ifseq", "ifvalue", "ifabsent", "ifpresent", "ifmatch", "ifnonematch"}
	writeNames     = []string{"class", "datasubject", "idempotencykey", "dryrun"}
	valueNames     = []string{"version", "versionid", "revision", "form", "type", "ttl"} // only on /values/
)

// resembles reports whether name is one of names or an evident misspelling: it has the same first
// letter and at most one typing error. Case, hyphens and underscores do not count.
func resembles(name string, names []string) bool {
	if name == "" || name[0] == '_' || len(name) > 32 { // a leading underscore marks a cache buster
		return false
	}
	plain := func(s string) string {
		return strings.ToLower(s[:1] + strings.ReplaceAll(strings.ReplaceAll(s[1:], "-", ""), "_", ""))
	}
	name = plain(name)
	return slices.ContainsFunc(names, func(known string) bool {
		known = plain(strings.TrimSuffix(known, "[]"))
		return name == known || len(known) > 2 && name[0] == known[0] && typo.Distance(name, known) == 1
	})
}

// ChangesWrite reports whether a parameter resembles a condition, a class, a data subject, or one of the other names.
func ChangesWrite(name string, others ...string) bool {
	return resembles(name, slices.Concat(conditionNames, writeNames, others))
}

// checkUnrecorded refuses an unknown parameter with which a writer means to record a reason, a data subject or a claimed actor.
func (route *Rules) checkUnrecorded(name string) error {
	for word, header := range map[string]string{"reason": ReasonHeader, "subject": SubjectHeader, "claimedactor": ClaimedActorHeader} {
		if route.effect == reading || !resembles(name, []string{word, header}) {
			continue
		}
		advice := "/openapi.json lists what this route takes"
		if slices.Contains(route.headers, header) {
			advice = "send it in the header " + header
		}
		return invalid("query parameter %.100q would not be recorded by %s; %s", name, route.Name, advice)
	}
	return nil
}

// Significant reports whether ignoring a parameter of this name could change the result.
func (route *Rules) Significant(name string) bool {
	return resembles(name, route.Query) ||
		(route.ofVault || route.effect != reading) && (resembles(name, positionNames) || resembles(name, conditionNames)) ||
		route.effect != reading && resembles(name, writeNames) ||
		strings.Contains(route.Name, " /values/") && resembles(name, valueNames)
}

func (route *Rules) checkQuery(r *http.Request) error {
	if r.URL.RawQuery == "" {
		return nil
	}
	known := route.Query
	if route.Typed && r.Method == http.MethodGet {
		known = []string{"connect", "encoding", "message", "base64", "compression"}
	}
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil { // the handler will not see the malformed pairs
		seen := map[string]int{}
		for pair := range strings.FieldsFuncSeq(r.URL.RawQuery, func(c rune) bool { return c == '&' || c == ';' }) {
			name, _, _ := strings.Cut(pair, "=")
			if seen[name]++; seen[name] > len(query[name]) && (slices.Contains(known, name) || route.Significant(name)) {
				return invalid("query: %v", err)
			}
		}
	}
	for name, values := range query {
		values = slices.Compact(values)
		empty := len(values) == 1 && values[0] == ""
		switch {
		case !slices.Contains(known, name):
			if route.Significant(name) && (!empty || resembles(name, []string{"dryrun", "ifabsent", "ifpresent"})) { // these need no value
				return invalid("query parameter %.100q does not apply to %s, which takes %s", name, route.Name, cmp.Or(strings.Join(known, ", "), "none"))
			}
			if err := route.checkUnrecorded(name); err != nil && !empty {
				return err
			}
		case empty && slices.Contains(route.needValue, name):
			return invalid("query parameter %q is empty; give it a value or leave it out", name)
		case empty, name == MetricNames, name == PackageTables: // the last two are lists
		case len(values) > 1:
			return invalid("query parameter %q has several values; give it once", name)
		case name == "base64" && values[0] != "0" && values[0] != "1":
			return invalid("query parameter base64 is %.100q; expected 0 or 1", values[0])
		}
	}
	return nil
}
