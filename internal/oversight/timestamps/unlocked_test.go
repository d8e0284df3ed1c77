package timestamps

import (
	"errors"
	"net/http"
	"testing"

	"graven/internal/engine/vault"
	"graven/internal/format/record/stamping"
)

// TestStampUnlocked changes the vault while the authority is asked for the first time.
func TestStampUnlocked(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile      func(f *fixture)
		stamps, tokens int
		err            error
	}{
		"a write":       {func(f *fixture) { f.write(1) }, 1, 1, nil},
		"another stamp": {func(f *fixture) { f.stamp() }, 0, 1, nil},
		"new settings":  {func(f *fixture) { f.set(settingsFor(f.authority.Root, "watched.test", "tsa.test")) }, 1, 2, nil},
		"no authority":  {func(f *fixture) { f.set(stamping.Settings{}) }, 0, 1, stamping.ErrNoAuthority},
		"another vault": {func(f *fixture) {
			other := unstamped(f.T)
			other.set(settingsFor(f.authority.Root, "watched.test"))
			other.write(3)
			f.Vault, f.values = other.Vault, other.values
		}, 1, 2, nil},
	} {
		t.Run(name, func(t *testing.T) {
			f := unstamped(t)
			f.set(settingsFor(f.authority.Root, "watched.test"))
			f.write(3)
			f.hosts["watched.test"] = f.authority // for a stamp that is made meanwhile
			isOpen, tokens := false, 0
			watched := handlers{"watched.test": http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if isOpen {
					t.Error("the vault is open while the authority is asked")
				}
				if tokens++; tokens == 1 {
					c.meanwhile(f)
				}
				f.authority.ServeHTTP(w, r)
			})}
			report, err := StampUnlocked(ctx, func(fn func(*vault.Vault) error) error {
				isOpen = true
				defer func() { isOpen = false }()
				return fn(f.Vault)
			}, Options{Client: &http.Client{Transport: watched}, Now: f.Clock.Now})
			if !errors.Is(err, c.err) || len(report.Stamps) != c.stamps || tokens != c.tokens {
				t.Fatalf("%d stamps from %d tokens, error %v; expected %+v", len(report.Stamps), tokens, err, c)
			}
			if err == nil {
				f.verified(f.values[0])
			}
		})
	}
}
