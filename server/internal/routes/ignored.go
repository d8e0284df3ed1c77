package routes

import (
	"fmt"
	"net/http"
	"slices"
)

// Ignored warns of the query parameters with which a writer means to record something, and that the route does not read.
// They are not refused, because released servers accept them.
func (route *Rules) Ignored(r *http.Request) (warnings []string) {
	mayWrite := route.effect != reading || route.Name == SQL
	if r.URL.RawQuery == "" || !mayWrite {
		return nil
	}
	query := r.URL.Query()
	for _, meant := range []struct{ name, header string }{{"reason", ReasonHeader}, {"subject", SubjectHeader}} {
		advice := "/openapi.json lists what this route takes"
		if slices.Contains(route.headers, meant.header) {
			advice = "send it in the header " + meant.header
		}
		for name := range query {
			if query.Get(name) != "" && !slices.Contains(route.Query, name) && resembles(name, []string{meant.name, meant.header}) {
				warnings = append(warnings, fmt.Sprintf("the query parameter %+q was ignored, and is not recorded; %s", name, advice))
				break
			}
		}
	}
	return warnings
}

// ChangesWrite reports whether a parameter resembles a condition, a class, a data subject, or one of the other names.
func ChangesWrite(name string, others ...string) bool {
	return resembles(name, slices.Concat(conditionNames, writeNames, others))
}
