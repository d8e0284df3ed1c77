package data

import (
	"errors"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/format/spelling"
)

// otherSpelling returns a key with a value that differs from key only in its Unicode spelling, or "".
func otherSpelling(w target.View, key []byte) string {
	others, _ := target.OtherSpellings(w, string(key)) // the caller may lack the right to list
	for _, other := range others {
		if _, err := w.Get([]byte(other)); err == nil {
			return other
		}
	}
	return ""
}

// twinWarning returns the warning for a person whose put is about to create a key that looks like an existing one, or "".
func twinWarning(a *cli.App, v target.Ledger, key []byte) notice.Notice {
	if !a.ForPerson() || spelling.Usual(string(key)) == "" {
		return notice.Notice{}
	}
	w := v.View()
	if _, err := w.Get(key); !errors.Is(err, base.ErrNotFound) {
		return notice.Notice{}
	}
	other := otherSpelling(w, key)
	if other == "" {
		return notice.Notice{}
	}
	return notice.Of("this is a new key, and not a version of the existing one that looks the same in another Unicode spelling; "+
		"see that one with: ", notice.Run("graven history %s", cli.Quote(target.ExactPrefix(other))))
}
