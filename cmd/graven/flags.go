package main

import (
	"errors"

	"github.com/spf13/cobra"

	"graven"
)

func atFlag(cmd *cobra.Command, at *string) {
	cmd.Flags().StringVar(at, "at", "", "use the state at this point: a seq, a time, a date (its end in UTC, while AS OF in SQL takes its start) or an age (2h)")
}

// rangeFlags are the bounds of a list or a count.
func rangeFlags(cmd *cobra.Command, from, to *string) {
	cmd.Flags().StringVar(from, "from", "", "start at this key (inclusive)")
	cmd.Flags().StringVar(to, "to", "", "stop before this key")
}

// rangeQuery is the query for keys between bounds that begin with a prefix; each
// may be missing.
func rangeQuery(prefix, from, to string) (q graven.Query, err error) {
	var errs [3]error
	q.Prefix, errs[0] = parsePrefix(prefix)
	q.From, errs[1] = parsePrefix(from)
	q.To, errs[2] = parsePrefix(to)
	return q, errors.Join(errs[:]...)
}
