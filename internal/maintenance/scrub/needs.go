package scrub

import (
	"graven/internal/engine/base"
	"graven/internal/engine/damage"
	"graven/internal/maintenance/check"
)

// Vault is what the scrubber needs of an open vault. [vault.Vault] implements it, and documents the methods.
type Vault interface {
	check.Vault
	Publish() error
	ReportDamage(from damage.Source, err error)
	VerifyCheckpoint() (f base.Finding, found bool)
}
