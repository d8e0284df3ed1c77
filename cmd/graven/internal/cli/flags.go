package cli

import (
	"errors"

	"github.com/spf13/cobra"

	"graven/internal/engine/ledger"
)

func AtFlag(cmd *cobra.Command, at *string) {
	cmd.Flags().StringVar(at, "at", "", "use the state at this point: a seq, a time, a date (its end in UTC, while AS OF in SQL takes its start) or an age (2h)")
}

// RangeFlags are the bounds of a list or a count.
func RangeFlags(cmd *cobra.Command, from, to *string) {
	cmd.Flags().StringVar(from, "from", "", "start at this key (inclusive)")
	cmd.Flags().StringVar(to, "to", "", "stop before this key")
}

// RangeQuery is the query for keys between bounds that begin with a prefix; each
// may be missing.
func RangeQuery(prefix, from, to string) (q ledger.Query, err error) {
	var errs [3]error
	q.Prefix, errs[0] = ParsePrefix(prefix)
	q.From, errs[1] = ParsePrefix(from)
	q.To, errs[2] = ParsePrefix(to)
	return q, errors.Join(errs[:]...)
}
