package safeguards

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"graven/internal/copy/keybackup/recovery"
	"graven/internal/lanes"
	"graven/internal/server/reads"
	"graven/internal/wire/ledgerpb"
)

// staleAfter is how long a record may wait for a backup. It leaves a weekly backup a day to finish.
const staleAfter = 8 * 24 * time.Hour

// ServerFlag is in the advised commands that must go to a server. A client can put its own address in its place.
const ServerFlag = "--server URL"

func (a *assessment) lacks() []*ledgerpb.Lack {
	if a.mirror || a.vault.Removed() { // a mirror's source has to supply all three
		return nil
	}
	return slices.DeleteFunc([]*ledgerpb.Lack{a.backup(), a.keyBackup(), a.attestation()}, func(l *ledgerpb.Lack) bool { return l == nil })
}

// command returns a command that reads the store.
func (a *assessment) command(words string) string {
	if a.Remote {
		return "graven " + words + " " + ServerFlag
	}
	return strings.TrimSpace("graven " + words + " " + a.Flags)
}

// vaultCommand returns a command that changes the vault, or asks its writer.
func (a *assessment) vaultCommand(words string) string {
	if name := a.vault.Name(); name != "main" {
		words += " --vault " + name
	}
	if a.Served {
		return "graven " + words + " " + ServerFlag
	}
	return a.command(words)
}

func (a *assessment) backup() *ledgerpb.Lack {
	if a.unread.Backup != nil { // its check fails
		return nil
	}
	if a.Cluster && a.point.Archive != "" && a.point.KeyBackup == "" { // nodes learn of the archive through the key backup
		return nil
	}
	lack := &ledgerpb.Lack{Kind: "backup", Text: "a backup: this store has no record of one", Commands: []string{a.command("backup DIR")}}
	if b := a.report.Backup; b != nil {
		oldest := a.waitingSince(b.Size)
		if b.Size == 0 || !a.late(oldest, 0, staleAfter) {
			return nil
		}
		lack.Text = fmt.Sprintf("a recent backup: this store knows of none that has the records since %s", oldest.UTC().Format(time.DateOnly))
	}
	if a.Cluster && a.point.Archive == "" {
		lack.Text += "; a node knows only of the backups that were taken from it"
	}
	if len(a.status.Damage) > 0 {
		lack.Text += "; repair the damage first, because a backup refuses damaged files"
	}
	return lack
}

func (a *assessment) keyBackup() *ledgerpb.Lack {
	var risks []string
	if a.report.SigningKeys == unsaved {
		risks = append(risks, "without the signing keys, a restored vault cannot be written")
	}
	if a.report.DataKeys == unsaved {
		risks = append(risks, "without the newest data keys, encrypted values cannot be read")
	}
	if len(risks) == 0 || a.unread.KeyBackup != nil { // without the notes, the advice could replace a recovery key
		return nil
	}
	lack := &ledgerpb.Lack{Kind: "key_backup", Text: "a key backup: " + strings.Join(risks, ", and ")}
	// A new recovery key would lock the earlier one out of its backup.
	publicKey, keygen := "PUBLIC_KEY_FILE", []string(nil)
	if a.point.KeyBackup == "" && !recovery.HadKeyBackup(a.vault) {
		publicKey, keygen = "recovery.pub", []string{recovery.Keygen}
	}
	switch {
	case a.knowsRecoveryKey && (a.point.KeyBackup == "" || !a.Served):
		lack.Commands = []string{a.command(strings.TrimPrefix(recovery.SaveCommand(a.vault).Text, "graven "))}
	case a.Served || a.report.SigningKeys == elsewhere: // the master key may be out of a command's reach
		switch {
		case a.point.KeyBackup != "":
			lack.Text += "; if the server still has these flags, see what holds its recovery point back"
		case a.Cluster:
			lack.Text += "; add the same two flags on every node"
		default:
			lack.Text += "; add two flags to the server"
		}
		lack.Commands = append(keygen, "graven serve ... --key-backup KEYDIR --recovery-key "+publicKey)
	default:
		lack.Commands = append(keygen, a.command("backup DIR --recovery-key "+publicKey))
	}
	return lack
}

func (a *assessment) attestation() *ledgerpb.Lack {
	// Only a server writes a read ledger, and a lane's records are vouched for in the vault that merges them.
	if _, isLedger := reads.Of(a.vault.Name()); isLedger || lanes.IsLane(a.vault) || a.Stamps == nil || a.Anchors == nil {
		return nil
	}
	configured := map[string]bool{}
	for _, one := range a.report.Attesters {
		// A checkpoint has no cosignatures at first, and only the process that collects them knows of earlier ones.
		unknown := one.Kind == witness && !a.Witnesses.Collecting && (a.Cluster || a.Served && !a.Remote)
		if unknown || one.Size > 0 && (one.Problem != off || a.report.Closed) {
			return nil
		}
		configured[one.Kind] = one.Problem != off
	}
	lack := &ledgerpb.Lack{Kind: "attestation", Text: "an outside witness, time stamp or anchor: "}
	switch {
	case !a.Writable:
		lack.Text += "the vault can get one once it is writable"
	case configured[timestamp]:
		lack.Text += "the time-stamp authority has stamped nothing yet"
		lack.Commands = []string{a.vaultCommand("timestamp now")}
	case configured[anchor]:
		lack.Text += "nothing is anchored yet"
		lack.Commands = []string{a.vaultCommand("anchor now")}
	case configured[witness] && a.Served:
		lack.Text += "no witness has cosigned the newest records; this command says why"
		lack.Commands = []string{a.vaultCommand("witnesses")}
	case configured[witness]:
		lack.Text += "no witness has cosigned the newest records, and only a server asks them to"
		lack.Commands = []string{a.command("serve")}
	default:
		lack.Text += "no third party vouches for new records"
		lack.Commands = []string{a.vaultCommand("timestamp set --tsa TSA_URL --tsa-root FILE"), a.vaultCommand("timestamp now")}
	}
	return lack
}
