// Package verdict tells apart the two ways in which a verification can fail.
//
// Data is genuine, or changed, or the verifier cannot tell. A verifier cannot tell if the data has a newer format or
// exceeds its own limits. Such an error never passes, and never accuses anyone. A refused download or an unreadable file
// needs no function here, because its error is passed on as it is.
//
//	if err != nil {
//		return verdict.Blame(client.ErrLie, err) // ErrLie only if the answer is shown to be false
//	}
package verdict

import (
	"errors"
	"fmt"
	"net/url"

	"graven/internal/format/proof"
)

// CannotTell reports whether a verifier has refused data that may be genuine.
func CannotTell(err error) bool {
	for _, reason := range []error{proof.ErrUnknownVersion, proof.ErrTooLarge, errors.ErrUnsupported} {
		if errors.Is(err, reason) {
			return true
		}
	}
	return false
}

// Blame returns the error of a verifier, which has refused a server's answer, as one that matches accusation. If the
// verifier cannot tell, the result says so instead.
func Blame(accusation, err error) error {
	switch {
	case errors.Is(err, proof.ErrTooLarge):
		return fmt.Errorf("client: the server's answer exceeds this client's limit, and was not used; ask for less at a time: %w", err)
	case CannotTell(err):
		return Newer(err)
	}
	return fmt.Errorf("%w: %w", accusation, err)
}

// Newer returns the error for a server's answer in a format that this program does not know.
func Newer(err error) error {
	return fmt.Errorf("client: the server's answer has the format of a newer release, and was not used; upgrade this client: %w", err)
}

// OldServer returns the error for an answer which shows that the server at a URL is older than the oldest supported
// release. It matches [errors.ErrUnsupported].
func OldServer(address string) error {
	if u, err := url.Parse(address); err == nil {
		address = u.Redacted()
	}
	return fmt.Errorf("%w: the server at %s is too old for this client; upgrade it to 0.5.0 or later", errors.ErrUnsupported, address)
}
