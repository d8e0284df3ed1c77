package ledger

import (
	"graven/internal/engine/vaultdir"
	"graven/internal/format/rescue"
)

// UpdateRescueFiles replaces the README.txt and rescue.sh of an earlier release once the vault has retention or a new
// origin, because they do not know those. It leaves any other text for a check to report.
func (l *Ledger) UpdateRescueFiles() {
	if w := l.View(); !w.policy.Retains() && w.head.Origin == l.Genesis.Origin || l.rescueUpdated.Swap(true) {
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
