package retentionadmin

import (
	"slices"
	"time"

	"graven/internal/engine/clockwatch"
	"graven/internal/engine/datakeys"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
)

// Warnings returns what an operator must know about the clock and the keyring.
func (a *Admin) Warnings() (warnings []notice.Notice) {
	v := a.vault
	w, now := v.View(), v.Clock()
	warn := func(kind notice.Kind, format string, args ...any) {
		warnings = append(warnings, kind.Sprintf(format, args...))
	}
	text := func(t time.Time) string { return t.UTC().Format(time.RFC3339) }
	if now.Now.Before(w.CommitTime().Add(-clockwatch.Tolerance)) {
		warn(notice.Clock, "the newest record is dated %s, but this host's clock shows %s; new records get the later time until the clock catches up", text(w.CommitTime()), text(now.Now))
	}
	if !w.Policy().Retains() {
		return warnings
	}
	confirm := notice.Of(`if the clock is right, run "`, notice.Run("graven retention confirm-clock"), `"`)
	facts, err := w.Retention()
	switch {
	case err != nil:
		warn(notice.Retention, "the retention rules cannot be read: %v", err)
	case v.Mirror() != "":
	case now.Leaps() && v.DatesRecords():
		warn(notice.Clock, "this host's clock shows %s, but the vault expected about %s, and refuses writes; %s", text(now.Now), text(now.Expected), confirm)
	case facts.Jumped || (now.Jumped || now.Baseless) && v.DatesRecords():
		warn(notice.Clock, "time has passed that the vault could not observe, as after a restart or a change of the clock, so no period ends for now; %s", confirm)
	case now.Behind && len(warnings) == 0:
		warn(notice.Clock, "this host's clock shows %s, but the vault expected about %s, so the periods of new values do not start; %s", text(now.Now), text(now.Expected), confirm)
	}
	served := false // a running server is about to save the newest keys
	for _, c := range v.Ledger().DataKeys.Copies() {
		served = served || c.Continuous && c.Files > 0 && now.Now.Sub(c.Time) < 2*time.Minute
		warnings = append(warnings, c.Warnings()...)
	}
	switch keys, err := v.Ledger().DataKeys.Describe(); {
	case err != nil:
		warn(notice.Keyring, "the keyring cannot be read: %v", err)
	case keys.Files == 0 && v.Mirror() == "" && facts != nil && facts.HasEncrypted():
		warn(notice.Keyring, `the vault has encrypted classes but no keyring, so their values cannot be read; run "%s"`, notice.Run("graven keyring restore DIR --recovery-key PRIVATE_KEY_FILE"))
	case slices.ContainsFunc(keys.Backups, func(b retention.KeyringBackup) bool { return b.Files > keys.Files }):
		warn(notice.Keyring, `the keyring has fewer files than its backup, so some encrypted values may be unreadable; run "%s"`, notice.Run("graven keyring restore DIR --recovery-key PRIVATE_KEY_FILE"))
	case keys.Unbacked > 0 && !served:
		_, noKey := v.Ledger().Host.Disk.Stat(datakeys.RecoveryKeyFile)
		warn(notice.UnbackedKeys, "%d of %d files of the keyring have no backup, and losing them loses the encrypted values; save them with: %s",
			keys.Unbacked, keys.Files, datakeys.SaveCommand(v.Ledger().DataKeys.Copies(), noKey == nil))
	}
	return slices.Concat(warnings, a.restoreWarnings(w, facts), a.pseudonymWarnings())
}
