package recovery

import (
	"graven"
	"graven/internal/engine/vault"
)

// filesPerStep is how many files of the keyring one step compares. Each has about 33 KB.
const filesPerStep = 2

// CompareKeyringInSteps bounds what each call of [graven.Vault.Warnings] reads to compare the keyring with the ledger,
// which the first call otherwise does in full. The caller must repeat that call while [IsComparingKeyring] is true.
func CompareKeyringInSteps(v *graven.Vault) {
	(*vault.Vault)(v).Ledger().DataKeys.CompareInSteps(filesPerStep)
}

// IsComparingKeyring reports whether the vault's warnings may still lack some about missing data keys.
func IsComparingKeyring(v *graven.Vault) bool {
	return (*vault.Vault)(v).Ledger().DataKeys.IsComparing()
}
