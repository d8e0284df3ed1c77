package errkind

import (
	"errors"
	"fmt"
	"net/http"

	"graven/internal/engine/base"
)

// ErrElsewhere means that a vault exists, but that only the nodes of another region serve it.
var ErrElsewhere = errors.New(Elsewhere)

const (
	// Elsewhere is the name of [ErrElsewhere] in [Header].
	Elsewhere = "in another region"
	// ElsewhereState is its SQLSTATE, sqlserver_rejected_establishment_of_sqlconnection.
	ElsewhereState = "08004"
)

// ElsewhereError says where a vault is. It matches [ErrElsewhere], and also [base.ErrNoVault], as package cluster
// promises. So test for ErrElsewhere first.
type ElsewhereError struct {
	Vault, Region string
	URL           string // of a node there; empty if none has told its own
}

func (e *ElsewhereError) Error() string {
	text := fmt.Sprintf("vault %q is not served here; it belongs to region %q", e.Vault, e.Region)
	if e.URL != "" {
		text += ", ask " + e.URL
	}
	return text
}

func (e *ElsewhereError) Unwrap() []error { return []error{ErrElsewhere, base.ErrNoVault} }

// SetAddress adds the URL of an [ElsewhereError] to a response. It avoids Location, to which a client might take its token.
func SetAddress(h http.Header, err error) {
	if e, ok := errors.AsType[*ElsewhereError](err); ok && e.URL != "" {
		h.Set("Graven-Address", e.URL)
	}
}
