package safeguards

import (
	"slices"
	"time"

	"graven/internal/copy/keybackup/recovery"
	"graven/internal/wire/ledgerpb"
)

// UnsavedKeys says which kinds of keys a server's report does not show to be saved, or held by a signer. report may be nil.
func UnsavedKeys(report *ledgerpb.Safeguards) (signing, data bool) {
	fails := slices.ContainsFunc(report.GetChecks(), func(c *ledgerpb.Safeguard) bool { return c.Kind == "key_backup" && c.State == failing })
	signing = !slices.Contains([]string{saved, elsewhere, none}, report.GetSigningKeys())
	return signing, report.GetDataKeys() != none && (report.GetDataKeys() != saved || fails)
}

// VanishedKeys says which kinds of keys were recorded as saved, but were not found in their backups at a time.
type VanishedKeys struct {
	Signing, Data bool
	Time          time.Time
}

// vanishedFor is how long such a finding counts. A disk may have been mounted again since.
const vanishedFor = time.Minute

// unsaveVanished corrects what the report has taken from the vault's records.
func (a *assessment) unsaveVanished() {
	if a.Now.Sub(a.Vanished.Time) >= vanishedFor {
		return
	}
	if here, _ := recovery.SigningKeys(a.vault); a.Vanished.Signing && here {
		a.report.SigningKeys = unsaved
	}
	if a.Vanished.Data {
		a.report.DataKeys = unsaved
	}
}
