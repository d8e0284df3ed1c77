package target

import (
	"encoding/base64"

	"graven/internal/format/keyprefix"
	"graven/internal/format/spelling"
	"graven/internal/server/ruleadvice"
)

// OtherSpellings returns the other Unicode spellings of a prefix with which some key begins, deleted keys included. The
// error is that of a listing, which the caller may lack the right to make.
func OtherSpellings(w View, prefix string) ([]string, error) {
	if spelling.Usual(prefix) == "" { // a server would record the search as reads, and nobody types the rare twins of other names
		return nil, nil
	}
	return spelling.Others(prefix, ruleadvice.Keys(w.List).Begins)
}

// ExactPrefix returns a prefix as a command line takes it, in a form whose spelling survives copying.
func ExactPrefix(prefix string) string {
	return keyprefix.Encoded + base64.StdEncoding.EncodeToString([]byte(prefix))
}
