package target

// This file decides what the user's verifier key means for a vault whose files a command opens.
//
// The flag, the variable and the setting mean the same. The chosen vault must be the log of one of their keys. For a
// command over several vaults, see [TrustedKey.Conclude].

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/engine/prove"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/lanes"
	"graven/internal/server/reads"
)

// TrustedKey has the verifier keys from --vkey, GRAVEN_LOG_KEY or the setting log-key, one for each log.
type TrustedKey struct {
	Keys []string

	app     *cli.App
	matched map[string]string // the key that has covered a vault, by the vault's name
}

// GivenKey returns the user's keys, or nil if there are none.
func GivenKey(ctx context.Context, a *cli.App) (*TrustedKey, error) {
	if a.Conf.LogKey == "" {
		return nil, nil
	}
	k := &TrustedKey{app: a, matched: map[string]string{}}
	var err error
	if k.Keys, err = a.ReadLogKeys(ctx, a.Conf.LogKey); err != nil && a.Conf.LogKeySetting != "" {
		return nil, fmt.Errorf("%s: %w", k.Source(), err)
	} else if err != nil {
		return nil, err
	}
	if _, err := proof.NewVerifier(k.Keys[0]); err != nil {
		return nil, cli.Usage("%s: %w", k.Source(), err)
	}
	return k, nil
}

// Text returns the keys as the option VKey of a restore or a sync takes them.
func (k *TrustedKey) Text() string { return strings.Join(k.Keys, "\n") }

// For returns the key of the log with an origin, or "".
func (k *TrustedKey) For(origin string) string {
	if i := slices.IndexFunc(k.Keys, func(key string) bool { return originOf(key) == origin }); i >= 0 {
		return k.Keys[i]
	}
	return ""
}

// Match records that a vault was verified under the key of an origin. It reports whether there is such a key.
func (k *TrustedKey) Match(vault, origin string) bool {
	k.matched[vault] = k.For(origin)
	return k.matched[vault] != ""
}

// Source names the flag or the setting that has the keys.
func (k *TrustedKey) Source() string { return cmp.Or(k.app.Conf.LogKeySetting, k.app.Conf.KeyFlag()) }

// Covers reports whether a key has signed a vault's checkpoint, or has handed the log over to the key that did. It
// returns false and no error for a log with another origin. It reads the vault's authority records and no others.
func (k *TrustedKey) Covers(v *vault.Vault) (bool, error) {
	view, own, keys := v.View(), k.For(v.Origin()), k.Keys
	if own != "" {
		keys = []string{own}
	}
	handover := sync.OnceValues(func() ([]byte, error) { return prove.Handover(view) })
	for _, key := range keys { // a key of another origin may be one that the log has left
		verifier, err := proof.NewVerifier(key)
		if err != nil {
			return false, err
		}
		if slices.Index(v.VKeys(), key) == 0 {
			if signed, err := verifier.OpenCheckpoint(view.Checkpoint()); err == nil && signed == view.Head() {
				return k.Match(v.Name(), v.Origin()), nil
			}
		}
		file, err := handover()
		if err != nil {
			return false, fmt.Errorf("vault %q was not compared with %s: %w", v.Name(), k.Source(), err)
		}
		switch _, err := verifier.Follow(file); {
		case err == nil:
			return k.Match(v.Name(), v.Origin()), nil
		case errors.As(err, new(*proof.NewOriginError)), errors.Is(err, proof.ErrUnknownVersion):
			return false, fmt.Errorf("vault %q: %w", v.Name(), err)
		case own != "":
			return false, k.mismatch(v.Name())
		}
	}
	return false, nil
}

func (k *TrustedKey) mismatch(vault string) error {
	return cli.WithHint(
		fmt.Errorf("vault %q: %w: %s is neither its verifier key nor an earlier one", vault, base.ErrOtherKey, k.Source()),
		"Check --store and --vault. To use a server, add --server URL. Each vault has its own key; to trust several, list them in one file. "+
			"A copy from before a key rotation needs the earlier key, and a log whose key was lost "+
			"and replaced needs the new one. If none of that applies, do not rely on this log.",
	)
}

func (k *TrustedKey) inStore(ctx context.Context, fn func(*store.Store) error) error {
	return withOptions(ctx, k.app, WithMemory(ctx, k.app, base.Options{ReadOnly: true}), fn)
}

// VouchesFor is [TrustedKey.Covers] for a verdict on a whole store, which is not open.
func (k *TrustedKey) VouchesFor(ctx context.Context, name string) (covered bool, err error) {
	err = k.inStore(ctx, func(s *store.Store) error {
		covered, err = k.vouchesIn(ctx, s, name)
		return err
	})
	return covered, err
}

// vouchesIn does not count a mirror if another log has taken its original name, unless the user has chosen it: anyone can
// add a genuine mirror to a store that they have replaced.
func (k *TrustedKey) vouchesIn(ctx context.Context, s *store.Store, name string) (bool, error) {
	covered, err := k.coversIn(ctx, s, name)
	original := s.Identify(name).Name
	isChosen := k.app.Conf.VaultGiven && name == k.app.Conf.Vault
	if covered && original != name && !isChosen && s.Identify(original).ID != "" {
		covered, _ = k.coversIn(ctx, s, original) // the comparison of that vault reports the error
	}
	return covered, err
}

// WarnIfFromStore says so if the key comes from the store that it is to vouch for.
func (k *TrustedKey) WarnIfFromStore() {
	if k.app.Conf.LogKeyInStore && k.app.Conf.Server == "" && k.app.Conf.LogKeySetting != "" {
		k.app.WarnOfKey(k.Source() + " is part of the store, so whoever can replace the store can replace that key too; pass your own copy with --vkey")
	}
}

func (k *TrustedKey) coversIn(ctx context.Context, s *store.Store, name string) (bool, error) {
	v, err := s.Vault(ctx, name)
	if err != nil {
		return false, &unopenedError{err}
	}
	return k.Covers(v)
}

// unopenedError is the error of a vault that could not be opened for a comparison.
type unopenedError struct{ error }

func (e *unopenedError) Unwrap() error { return e.error }

// Conclude judges several vaults, given those that a key covers and the others. A store may have vaults whose keys the
// user does not list, and the user may list keys of other stores. But both at once is what a replaced vault looks like.
func (k *TrustedKey) Conclude(covered, others []string) error {
	i := slices.IndexFunc(others, func(name string) bool { _, isLedger := reads.Of(name); return !isLedger || len(covered) == 0 })
	if i >= 0 && !k.allUsedBy(covered) {
		return k.mismatch(others[i])
	}
	return nil
}

func (k *TrustedKey) allUsedBy(vaults []string) bool {
	return !slices.ContainsFunc(k.Keys, func(key string) bool {
		return !slices.ContainsFunc(vaults, func(name string) bool { return k.matched[name] == key })
	})
}

// NoteUncovered names the vaults of a report for which the user has given no key.
func (k *TrustedKey) NoteUncovered(names ...string) {
	if len(names) > 0 {
		k.app.Talk("note: %s does not cover %s", cli.OneLine(k.Source()), cli.OneLine(vaultList(names)))
	}
}

func vaultList(names []string) string {
	if len(names) == 1 {
		return "vault " + names[0]
	}
	return "the vaults " + strings.Join(names, ", ")
}

// CompareKey compares an open vault, which the user has chosen, with the key if one is given.
func CompareKey(ctx context.Context, a *cli.App, s *store.Store, v *vault.Vault) error {
	k, err := GivenKey(ctx, a)
	if k == nil {
		return err
	}
	return k.require(ctx, s, v)
}

func (k *TrustedKey) require(ctx context.Context, s *store.Store, v *vault.Vault) error {
	if covered, err := k.Covers(v); covered || err != nil {
		return err
	}
	if name, isLedger := reads.Of(v.Name()); isLedger {
		if of, err := s.Vault(ctx, name); err == nil && reads.Belongs(v.View(), of.View()) {
			return k.require(ctx, s, of)
		}
	}
	if lanes.IsLane(v) { // a device is set up with the key of its home
		if home, err := s.Vault(ctx, lanes.HomeName(v.Name())); err == nil {
			if covered, err := k.Covers(home); covered || err != nil {
				return err
			}
		} else if id, err := lanes.Identify(v.View()); err == nil && slices.Contains(k.Keys, id.HomeKey) {
			return nil // a refresh copies home again, under that key
		}
	}
	return k.mismatch(v.Name())
}

// CompareStore is [CompareKey] for a command that does not open the chosen vault itself. A vault that does not open gives
// only a warning, because the command may be its cure.
func CompareStore(ctx context.Context, a *cli.App) error {
	if a.Conf.Server != "" {
		return nil
	}
	k, err := GivenKey(ctx, a)
	if k == nil {
		return err
	}
	return k.compareChosen(ctx)
}

func (k *TrustedKey) compareChosen(ctx context.Context) error {
	name := k.app.Conf.Vault
	err := k.inStore(ctx, func(s *store.Store) error {
		v, err := s.Vault(ctx, name)
		if err != nil {
			return &unopenedError{err}
		}
		return k.require(ctx, s, v)
	})
	switch {
	case errors.Is(err, base.ErrNoStore):
	case errors.As(err, new(*unopenedError)) && ctx.Err() == nil:
		k.app.WarnOfKey(fmt.Sprintf("%s was not compared with vault %s: %v", k.Source(), name, err))
	default:
		return err
	}
	return nil
}

// CompareVaults is [CompareStore] for a command that works on several vaults.
func CompareVaults(ctx context.Context, a *cli.App, names []string) error {
	if a.Conf.Server != "" || len(names) == 0 {
		return nil
	}
	k, err := GivenKey(ctx, a)
	if k == nil {
		return err
	}
	if len(names) == 1 && names[0] == a.Conf.Vault {
		return k.compareChosen(ctx)
	}
	return k.inStore(ctx, func(s *store.Store) error { return k.compareSeveral(ctx, s, names, false) })
}

// CompareAll is [CompareOpenStore] for a store that is not open, and may not exist yet.
func CompareAll(ctx context.Context, a *cli.App) error {
	if a.Conf.Server != "" || a.Conf.LogKey == "" {
		return nil
	}
	err := withOptions(ctx, a, WithMemory(ctx, a, base.Options{ReadOnly: true}), func(s *store.Store) error { return CompareOpenStore(ctx, a, s) })
	if errors.Is(err, base.ErrNoStore) {
		return nil
	}
	return err
}

// CompareOpenStore is [CompareVaults] for all vaults of a store that is open. A mirror may lag behind the key, because it
// learns of a new one only if it is served.
func CompareOpenStore(ctx context.Context, a *cli.App, s *store.Store) error {
	k, err := GivenKey(ctx, a)
	if k == nil {
		return err
	}
	names, err := s.Vaults(ctx)
	if err != nil {
		return err
	}
	return k.compareSeveral(ctx, s, names, true)
}

func (k *TrustedKey) compareSeveral(ctx context.Context, s *store.Store, names []string, mirrorsLag bool) error {
	if i := slices.Index(names, k.app.Conf.Vault); i > 0 { // a genuine copy under another name must not stand in for it
		names = slices.Concat(names[i:i+1], names[:i], names[i+1:])
	}
	var covered, others []string
	for _, name := range names {
		if k.allUsedBy(covered) {
			break
		}
		ok, err := k.vouchesIn(ctx, s, name)
		if err != nil && mirrorsLag && s.Identify(name).Mirror {
			ok, err = slices.ContainsFunc(s.Origins(ctx, name), func(origin string) bool { return k.Match(name, origin) }), nil
		}
		if err = cmp.Or(ctx.Err(), err); err != nil && !errors.As(err, new(*unopenedError)) {
			return err
		}
		if ok {
			covered = append(covered, name)
		} else {
			others = append(others, name)
		}
	}
	return k.Conclude(covered, others)
}
