package admin

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/internal/server/safeguards"
	"graven/internal/wire/ledgerpb"
)

// safeguard is a [ledgerpb.Safeguard] in the status.
type safeguard struct {
	Kind        string `json:"kind"`
	State       string `json:"state"`
	Stale       bool   `json:"stale,omitempty"`
	LastSuccess string `json:"last_success,omitempty"`
	Failure     string `json:"failure,omitempty"`
	Cause       string `json:"cause,omitempty"`
	Detail      string `json:"detail,omitempty"`
	Node        string `json:"node,omitempty"`
}

func safeguardsJSON(checks []*ledgerpb.Safeguard) (list []safeguard) {
	for _, c := range checks {
		s := safeguard{Kind: c.Kind, State: c.State, Stale: c.Stale, Failure: c.Failure, Cause: c.Cause, Detail: c.Detail, Node: c.Node}
		if c.LastSuccess != nil {
			s.LastSuccess = cli.FormatTime(c.LastSuccess.AsTime())
		}
		list = append(list, s)
	}
	return list
}

func printSafeguards(w io.Writer, checks []*ledgerpb.Safeguard) {
	for _, s := range safeguardsJSON(checks) {
		var success, node string
		if s.LastSuccess != "" {
			success = "last success " + s.LastSuccess
		} else if s.Failure != "" {
			success = "no success is known"
		}
		if s.Node != "" {
			node = "reported by node " + s.Node
		}
		text := joinPresent("; ", s.State, success, joinPresent(": ", s.Failure, s.Cause), s.Detail, node)
		fmt.Fprintf(w, "safeguard  %-10s  %s\n", cli.OneLine(safeguards.KindOf(s.Kind).Title), cli.OneLine(text))
	}
}

// joinPresent joins the parts that are not empty.
func joinPresent(separator string, parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), separator)
}

// safeguardTitles lists the checks for the help text, in lines of seven.
func safeguardTitles() string {
	var titles, lines []string
	for _, k := range safeguards.Kinds() {
		titles = append(titles, k.Title)
	}
	for some := range slices.Chunk(titles, 7) {
		lines = append(lines, strings.Join(some, ", "))
	}
	return strings.Join(lines, ",\n")
}
