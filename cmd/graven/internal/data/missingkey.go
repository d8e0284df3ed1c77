package data

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/format/notice"
	"graven/internal/server/reads"
)

// maxVaultsTried bounds the vaults that are opened to find a key.
const maxVaultsTried = 16

// missingKey finds out why get has not found a key. That takes further reads, so it is done only for a person.
type missingKey struct {
	a   *cli.App
	key []byte
	at  string

	wantsHint bool
	hint      notice.Notice
}

// searchVault looks for the cause of err in the key's own vault. w is the view that lacks the key.
func (m *missingKey) searchVault(v target.Ledger, w target.View, err error) {
	isWatched := m.a.ForPerson() || !m.a.JSON() && cli.ReachesTerminal(m.a.Err) // a value is often redirected
	if m.wantsHint = isWatched && errors.Is(err, base.ErrNotFound); !m.wantsHint {
		return
	}
	if hasVersions(v.View(), m.key) {
		m.hint = notice.Of(m.absence(w)+"\nSee its versions and their records with: ", notice.Run("graven history %s", cli.Quote(m.keyWord())))
	} else if other := otherSpelling(w, m.key); other != "" {
		read := notice.Run("graven get %s", cli.Quote(target.ExactPrefix(other)))
		if m.at != "" {
			read = notice.Run("%s --at %s", read, cli.Quote(m.at))
		}
		m.hint = notice.Of("A key that looks the same is stored in another Unicode spelling. Read it with: ", read)
	}
}

// absence explains why a key with versions has no value in w.
func (m *missingKey) absence(w target.View) string {
	switch {
	case m.at == "":
		return "The key was deleted, and its history is kept."
	case cli.AllDigits(m.at):
		return fmt.Sprintf("The key did not exist at record %d. --at takes a record number, not a version number.", w.Seq())
	}
	return "The key did not exist at that time."
}

// advise adds the best hint to the error of get. It opens the store, so call it after the vault is closed.
func (m *missingKey) advise(ctx context.Context, err error) error {
	if !m.wantsHint {
		return err
	}
	if m.hint.Text != "" {
		return cli.WithHint(err, m.hint)
	}
	if vault := m.otherVault(ctx); vault != "" {
		return cli.WithHint(err, "The vault "+vault+" has this key. Read its current value with: ", notice.Run("graven get %s --vault %s", cli.Quote(m.keyWord()), vault))
	}
	mayVary := bytes.ContainsFunc(m.key, func(r rune) bool { return r == ' ' || r == '\'' || r >= utf8.RuneSelf })
	if !mayVary || m.a.Key(m.key) != string(m.key) {
		return err
	}
	return cli.WithHint(err, "Spaces and accents can differ from what you typed. Search for the key with: ", notice.Run("graven list --match %s", cli.Quote(string(m.key))))
}

// otherVault returns a vault of a local store in which the key has a value, or "".
func (m *missingKey) otherVault(ctx context.Context) (found string) {
	if target.Served(m.a) {
		return ""
	}
	_ = target.WithStore(ctx, m.a, true, func(s *store.Store) error { // a failure costs only the hint
		names, err := s.Vaults(ctx)
		names = slices.DeleteFunc(names, func(name string) bool {
			_, isReadLedger := reads.Of(name)
			return isReadLedger || name == m.a.Conf.Vault
		})
		for _, name := range names[:min(len(names), maxVaultsTried)] {
			v, err := s.Vault(ctx, name)
			if err != nil {
				continue
			}
			if _, err := v.View().Get(m.key); err == nil {
				found = name
				break
			}
		}
		return err
	})
	return found
}

// keyWord is the key as a suggested command takes it.
func (m *missingKey) keyWord() string {
	if bytes.HasPrefix(m.key, []byte("-")) { // it would be taken for a flag
		return target.ExactPrefix(string(m.key))
	}
	return m.a.Key(m.key)
}

func hasVersions(w target.View, key []byte) bool {
	for _, err := range w.History(key) {
		return err == nil
	}
	return false
}
