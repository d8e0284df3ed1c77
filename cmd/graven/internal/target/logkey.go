package target

// This file decides what the user's verifier key means for a vault whose files a command opens.
//
// A key on the command line is a demand: the chosen vault must be its log. A key in a variable or the settings file may be
// meant for a server or for another vault, so it binds only the log whose origin it names. Any other log gives a warning.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/internal/service/lanes"
	"graven/proof"
)

// TrustedKey is the log's verifier key from --vkey, GRAVEN_LOG_KEY or the setting log-key.
type TrustedKey struct {
	Text   string
	Origin string // of the log that the key belongs to

	app      *cli.App
	verifier *proof.Verifier
}

// GivenKey returns the user's key, or nil if there is none. A setting that cannot be read gives only a warning.
func GivenKey(ctx context.Context, a *cli.App) (*TrustedKey, error) {
	text, err := settledKey(ctx, a)
	if setting := a.Conf.LogKeySetting; err != nil && setting != "" {
		if ctx.Err() != nil {
			return nil, fmt.Errorf("%s: %w", setting, err)
		}
		a.WarnOfKey(fmt.Sprintf("%s was not used, so no signature was compared with it%s: %v", setting, howToRequire(setting), err))
		return nil, nil
	}
	if err != nil || text == "" {
		return nil, err
	}
	key, err := proof.ParseVKey(text)
	if err != nil {
		return nil, err
	}
	verifier, err := proof.NewVerifier(text)
	return &TrustedKey{Text: text, Origin: key.Name(), app: a, verifier: verifier}, err
}

// IsDemanded reports whether the key is on the command line.
func (k *TrustedKey) IsDemanded() bool { return k.app.Conf.LogKeySetting == "" }

// Source names the flag or the setting that has the key.
func (k *TrustedKey) Source() string {
	if k.IsDemanded() {
		return k.app.Conf.KeyFlag()
	}
	return k.app.Conf.LogKeySetting
}

// Covers reports whether the key has signed a vault's checkpoint, or has handed the log over to the key that did. It
// returns false and no error for a log with another origin. It reads the vault's authority records and no others.
func (k *TrustedKey) Covers(v *graven.Vault) (bool, error) {
	view := v.View()
	if slices.Index(v.VKeys(), k.Text) == 0 {
		signed, err := k.verifier.OpenCheckpoint(view.Checkpoint())
		if err == nil && signed == view.Head() {
			return true, nil
		}
	}
	isOtherLog := v.Origin() != k.Origin
	if isOtherLog && !k.IsDemanded() {
		return false, nil
	}
	handover, err := view.ProveHandover()
	if err != nil {
		return false, fmt.Errorf("vault %q was not compared with %s: %w", v.Name(), k.Source(), err)
	}
	switch _, err := k.verifier.Follow(handover); {
	case err == nil:
		return true, nil
	case errors.As(err, new(*proof.NewOriginError)), errors.Is(err, proof.ErrUnknownVersion):
		return false, fmt.Errorf("vault %q: %w", v.Name(), err)
	case isOtherLog:
		return false, nil
	}
	return false, k.mismatch(v.Name())
}

func (k *TrustedKey) mismatch(vault string) error {
	return cli.WithHint(
		fmt.Errorf("vault %q: %w: %s is neither its verifier key nor an earlier one", vault, graven.ErrOtherKey, k.Source()),
		"Check --store and --vault. To use a server, add --server URL. A copy from before a key rotation needs the earlier key, and a log whose key was lost "+
			"and replaced needs the new one. If none of that applies, do not rely on this log.",
	)
}

// CoversStored is [TrustedKey.Covers] for a vault of the store that is not open.
func (k *TrustedKey) CoversStored(ctx context.Context, name string) (covered bool, err error) {
	err = withOptions(ctx, k.app, WithMemory(ctx, k.app, graven.Options{ReadOnly: true}), func(s *graven.Store) error {
		covered, err = k.coversIn(ctx, s, name)
		return err
	})
	return covered, err
}

// VouchesFor is [TrustedKey.CoversStored] for a verdict on a whole store. A mirror does not count if another log has taken
// its original name, unless the user has chosen it: anyone can add a genuine mirror to a store that they have replaced.
func (k *TrustedKey) VouchesFor(ctx context.Context, name string) (covered bool, err error) {
	err = withOptions(ctx, k.app, WithMemory(ctx, k.app, graven.Options{ReadOnly: true}), func(s *graven.Store) error {
		covered, err = k.coversIn(ctx, s, name)
		original := s.Identify(name).Name
		isChosen := k.app.Conf.VaultGiven && name == k.app.Conf.Vault
		if covered && original != name && !isChosen && s.Identify(original).ID != "" {
			covered, _ = k.coversIn(ctx, s, original) // the comparison of that vault reports the error
		}
		return err
	})
	return covered, err
}

// WarnIfFromStore says so if the key comes from the store that it is to vouch for.
func (k *TrustedKey) WarnIfFromStore() {
	if k.app.Conf.LogKeyInStore && k.app.Conf.Server == "" && !k.IsDemanded() {
		k.app.WarnOfKey(k.Source() + " is part of the store, so whoever can replace the store can replace that key too; pass your own copy with --vkey")
	}
}

func (k *TrustedKey) coversIn(ctx context.Context, s *graven.Store, name string) (bool, error) {
	v, err := s.Vault(ctx, name)
	if err != nil {
		return false, &unopenedError{err}
	}
	return k.Covers(v)
}

// unopenedError is the error of a vault that could not be opened for a comparison.
type unopenedError struct{ error }

func (e *unopenedError) Unwrap() error { return e.error }

// findCovered returns the first of the vaults that the key covers, or "". It passes over those that do not open.
func findCovered(ctx context.Context, names []string, covers func(context.Context, string) (bool, error)) (string, error) {
	for _, name := range names {
		switch covered, err := covers(ctx, name); {
		case covered:
			return name, nil
		case ctx.Err() != nil:
			return "", ctx.Err()
		case err != nil && !errors.As(err, new(*unopenedError)):
			return "", err
		}
	}
	return "", nil
}

// WarnUncovered names vaults that the command has used although the key does not cover them.
func (k *TrustedKey) WarnUncovered(names ...string) {
	if len(names) > 0 {
		k.app.WarnOfKey(k.uncovered(names))
	}
}

// NoneCovered is for a command whose vaults are all other logs. It returns an error for a flag, and warns of a setting.
func (k *TrustedKey) NoneCovered(names ...string) error {
	if k.IsDemanded() {
		return k.mismatch(names[0])
	}
	k.app.WarnOfKey(k.uncovered(names) + ", so no signature was compared with it" + howToRequire(k.Source()))
	return nil
}

func (k *TrustedKey) uncovered(names []string) string {
	return fmt.Sprintf("%s is the key of the log %s, and does not cover %s", k.Source(), k.Origin, vaultList(names))
}

// howToRequire returns advice for a warning, unless the source is a flag that the command treats like a setting.
func howToRequire(source string) string {
	if strings.HasPrefix(source, "--") {
		return ""
	}
	return " (--vkey makes a key a requirement)"
}

func vaultList(names []string) string {
	if len(names) == 1 {
		return "vault " + names[0]
	}
	return "the vaults " + strings.Join(names, ", ")
}

// CompareKey compares an open vault, which the user has chosen, with the key if one is given.
func CompareKey(ctx context.Context, a *cli.App, s *graven.Store, v *graven.Vault) error {
	k, err := GivenKey(ctx, a)
	if k == nil {
		return err
	}
	switch covered, err := k.Covers(v); {
	case covered || err != nil:
		return err
	case k.IsDemanded():
		return k.mismatch(v.Name())
	}
	if lanes.IsLane(v) { // a device is set up with the key of its home
		if home, err := s.Vault(ctx, lanes.HomeName(v.Name())); err == nil {
			if covered, err := k.Covers(home); covered || err != nil {
				return err
			}
		}
	}
	return k.NoneCovered(v.Name())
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
	switch covered, err := k.CoversStored(ctx, name); {
	case covered, errors.Is(err, graven.ErrNoStore):
	case errors.As(err, new(*unopenedError)) && ctx.Err() == nil:
		k.app.WarnOfKey(fmt.Sprintf("%s was not compared with vault %s: %v", k.Source(), name, err))
	case err != nil:
		return err
	default:
		return k.NoneCovered(name)
	}
	return nil
}

// CompareVaults is [CompareStore] for a command that works on several vaults. The key may belong to any of them.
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
	return k.compareSeveral(ctx, names, k.CoversStored)
}

// CompareOpenStore is [CompareVaults] for a store that is open, and whose vaults stay open. A vault that mayLag behind the
// key is never refused.
func CompareOpenStore(ctx context.Context, a *cli.App, s *graven.Store, mayLag func(name string) bool) error {
	k, err := GivenKey(ctx, a)
	if k == nil {
		return err
	}
	names, err := s.Vaults(ctx)
	if len(names) == 0 {
		return err
	}
	return k.compareSeveral(ctx, names, func(ctx context.Context, name string) (bool, error) {
		covered, err := k.coversIn(ctx, s, name)
		if err != nil && mayLag(name) {
			return false, nil
		}
		return covered, err
	})
}

func (k *TrustedKey) compareSeveral(ctx context.Context, names []string, covers func(context.Context, string) (bool, error)) error {
	if i := slices.Index(names, k.app.Conf.Vault); i > 0 { // a genuine copy under another name must not stand in for it
		names = slices.Concat(names[i:i+1], names[:i], names[i+1:])
	}
	covered, err := findCovered(ctx, names, covers)
	switch {
	case err != nil:
		return err
	case covered == "":
		return k.NoneCovered(names...)
	}
	k.WarnUncovered(slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == covered })...)
	return nil
}
