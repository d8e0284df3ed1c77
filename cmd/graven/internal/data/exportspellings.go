package data

// An export covers the keys that look like its prefix but have another Unicode spelling, as a hold does. A prefix in base64
// selects only its own bytes.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/files/treemeta"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/keyprefix"
	"graven/internal/server/ruleadvice"
	"graven/internal/util/slicex"
)

// spellingsOf returns the spellings of a prefix that some key has, or else the prefix itself. typed is the flag's value.
func spellingsOf(w target.View, typed string, prefix []byte) ([]string, error) {
	own := string(prefix)
	if strings.HasPrefix(typed, keyprefix.Encoded) {
		return []string{own}, nil
	}
	others, err := target.OtherSpellings(w, own)
	if errors.Is(err, base.ErrDenied) { // the grant covers only this spelling
		return []string{own}, nil
	}
	if err == nil && len(others) == 0 {
		err = refuseMistake(w, own)
	}
	used := true
	if err == nil && len(others) > 0 {
		used, err = ruleadvice.Keys(w.List).Begins(own)
	}
	if used {
		others = slices.Insert(others, 0, own)
	}
	return others, err
}

// refuseMistake refuses a prefix that selects nothing because it is a pattern, or is in another letter case than the keys.
func refuseMistake(w target.View, prefix string) error {
	err := keyprefix.CheckRule(prefix, ruleadvice.Keys(w.List), nil)
	if errors.As(err, new(keyprefix.Mistake)) {
		return cli.Usage("--prefix: %w; to export exactly this prefix, write --prefix %s", err, target.ExactPrefix(prefix))
	} else if errors.Is(err, base.ErrDenied) { // the grant covers no other letter case
		return nil
	}
	return err
}

// refuseEqualPaths refuses an export in which keys of several spellings would become the same file.
func refuseEqualPaths(from treeSource, prefixes []string) error {
	if len(prefixes) == 1 {
		return nil
	}
	paths := map[string]bool{}
	for _, prefix := range prefixes {
		for e, err := range from.List(ledger.Query{Prefix: []byte(prefix)}) {
			if err != nil {
				return err
			}
			path := string(e.Key[len(prefix):])
			if paths[path] && e.Type != treemeta.MediaType {
				return severalSpellings(fmt.Sprintf("the file %q would get two values", path), prefixes)
			}
			paths[path] = true
		}
	}
	return nil
}

func severalSpellings(problem string, prefixes []string) error {
	flags := slicex.Map(prefixes, func(prefix string) string { return "--prefix " + target.ExactPrefix(prefix) })
	return cli.Usage("keys have several Unicode spellings of this prefix, and %s; export each to a folder of its own, with %s", problem, strings.Join(flags, " and with "))
}

// storedSpelling returns the prefix of a package as the vault's keys spell it.
func storedSpelling(ctx context.Context, a *cli.App, typed string, prefix []byte) (stored []byte, err error) {
	if len(prefix) == 0 {
		return prefix, nil
	}
	err = target.WithLedger(ctx, a, true, func(v target.Ledger) error {
		all, err := spellingsOf(v.View(), typed, prefix)
		if err != nil {
			return err
		}
		if stored = []byte(all[0]); len(all) > 1 {
			return severalSpellings("a package proves only one", all)
		}
		return nil
	})
	return stored, err
}
