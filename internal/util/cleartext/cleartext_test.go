package cleartext

import (
	"errors"
	"testing"
)

func TestOnlyThisMachineNeedsNoTLS(t *testing.T) {
	for address, refused := range map[string]bool{
		"http://localhost:7410":       false,
		"http://LOCALHOST":            false,
		"http://127.255.255.254":      false,
		"http://[::1]:7410":           false,
		"http://[::ffff:127.0.0.1]":   false,
		"https://ledger.invalid":      false,
		"http://ledger.invalid":       true,
		"HTTP://ledger.invalid":       true,
		"http://localhost.invalid":    true,
		"http://127.0.0.1.invalid":    true,
		"http://localhost@at.invalid": true,
		"http://192.0.2.1":            true,
		"http://[2001:db8::1]":        true,
	} {
		if err := Check(address); errors.Is(err, ErrRefused) != refused {
			t.Errorf("%s: %v", address, err)
		}
	}
}
