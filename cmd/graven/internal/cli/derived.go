package cli

import (
	"cmp"
	"errors"
	"time"
)

// With returns a copy of a whose settings change has adjusted. The copy belongs to the same run: it has the same streams,
// and shares the progress bar and the notes that are printed only once.
func (a *App) With(change func(*Config)) *App {
	derived := &App{In: a.In, Out: a.Out, Err: a.Err, Conf: a.Conf, Now: a.Now, Signer: a.Signer, Socket: a.Socket, Waited: a.Waited, parent: a}
	change(&derived.Conf)
	return derived
}

// InVault is [App.With] for the vault that the user means. The verifier key in the settings applies to it.
func (a *App) InVault(name string) *App {
	return a.With(func(c *Config) { c.Vault = name })
}

// InAnyVault is [App.With] for one of several vaults. The verifier key in the settings is required only of the chosen one.
func (a *App) InAnyVault(name string) *App {
	if name == a.Conf.Vault {
		return a
	}
	return a.With(func(c *Config) { c.Vault, c.LogKey, c.ListedKeys = name, "", cmp.Or(c.LogKey, c.ListedKeys) })
}

// root returns the App that holds the state of the run.
func (a *App) root() *App {
	for a.parent != nil {
		a = a.parent
	}
	return a
}

// derivedError is an error that arose under the settings of app.
type derivedError struct {
	error
	app *App
}

func (e *derivedError) Unwrap() error { return e.error }

// Own marks an error of a copy from [App.With], so that its advice names the copy's vault, store or server. It keeps nil.
func (a *App) Own(err error) error {
	if err == nil {
		return nil
	}
	return &derivedError{err, a}
}

// owner returns the App whose settings the advice for err is about.
func (a *App) owner(err error) *App {
	if derived, ok := errors.AsType[*derivedError](err); ok {
		return derived.app
	}
	return a
}

// LockWait returns how long the run may still wait for the store's lock.
func (a *App) LockWait() time.Duration { return a.Conf.LockWait - a.Waited }
