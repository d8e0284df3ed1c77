package ledger

import (
	"graven/internal/engine/vaultdir"
	"graven/rescue"
)

// UpdateRescueFiles replaces the README.txt and rescue.sh of an earlier release once the vault has retention, because
// they know neither encrypted values nor stubs. It leaves any other text for a check to report.
func (l *Ledger) UpdateRescueFiles() {
	if !l.View().policy.Retains() || l.rescueUpdated.Swap(true) {
		return
	}
	readme, script := rescue.Files()
	update := func(name string, text []byte) {
		if old, err := l.Dir.ReadFile(name, vaultdir.MaxSetAside); err != nil || !rescue.IsEarlier(old) {
			return
		}
		if err := l.Dir.Replace(name, text); err != nil {
			l.Options.Logger.Warn("a file of an earlier release could not be updated; graven rebuild replaces it", "vault", l.Name, "file", name, "err", err)
		}
	}
	update("README.txt", readme)
	update("rescue.sh", script)
}
