package safeguards

import (
	"slices"

	"graven/server/ledgerpb"
)

// UnsavedKeys says which kinds of keys a server's report does not show to be saved, or held by a signer. report may be nil.
func UnsavedKeys(report *ledgerpb.Safeguards) (signing, data bool) {
	fails := slices.ContainsFunc(report.GetChecks(), func(c *ledgerpb.Safeguard) bool { return c.Kind == "key_backup" && c.State == failing })
	signing = !slices.Contains([]string{saved, elsewhere, none}, report.GetSigningKeys())
	return signing, report.GetDataKeys() != none && (report.GetDataKeys() != saved || fails)
}
