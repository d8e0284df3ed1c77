package cli

import (
	"errors"

	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
)

// retentionHint returns the advice for an error of retention or encryption. It replaces that for the error's general
// kind, because neither a grant nor a signature helps.
func retentionHint(err error) (hint notice.Notice, is bool) {
	switch {
	case errors.Is(err, retention.ErrWrittenOff):
		return notice.Of("The value's proofs still verify. To see who wrote off its key and why, run: ", showErasure(err)), true
	case errors.Is(err, retention.ErrErased) && errors.Is(err, errreason.UnrecordedShred):
		return notice.Of("The keyring is newer than this ledger. After a restore, record that with: ", notice.Run("graven keyring write-off --reason TEXT")), true
	case deniedFor(err, errreason.AwaitsWriteOff):
		return notice.Of("Until then, you can accept the server's claim with --trust-erasures."), true
	case errors.Is(err, retention.ErrErased):
		return notice.Of("The value was destroyed on purpose, and its proofs still verify. To see who erased it and why, run: ", showErasure(err)), true
	case errors.Is(err, retention.ErrRetained):
		return notice.Of("See what keeps a value with: ", notice.Run("graven retention show KEY"), "\nSee the legal holds with: ", notice.Run("graven hold list")), true
	case errors.Is(err, base.ErrPassphrase) && errors.Is(err, errreason.KeyringLocked):
		return notice.Of("Encrypted values need the passphrase of the keyring. Give it with --passphrase-file FILE."), true
	case errors.Is(err, base.ErrNoSigner) && errors.Is(err, errreason.KeyringLocked):
		return notice.Of("Encrypted values need the signer that has the keyring's master key. Start it with graven signer."), true
	case errors.Is(err, retention.ErrNoKey) && errors.Is(err, errreason.ExternalMasterKey):
		return notice.Of("Give the master key with --master-key-file FILE or --master-key-command COMMAND, or the signer that has it with --signer-socket FILE."), true
	case errors.Is(err, retention.ErrNoKey) && errors.Is(err, errreason.KeyringIncomplete):
		return notice.Of("Restore the keyring with: ", notice.Run("graven keyring restore DIR --recovery-key PRIVATE_KEY_FILE"), "\n"+
			"If the copy in DIR was made without a recovery key, leave out that flag."), true
	case errors.Is(err, retention.ErrClock), deniedFor(err, errreason.NeedsFeature, errreason.ApprovalsOn, errreason.KeyNotLost, errreason.HomeOnly):
		return notice.Notice{}, true // the message says what to do
	case errors.Is(err, errreason.StaysReadable):
		return notice.Of("Abort unfinished uploads, and destroy such versions of keys as this describes: graven help dispose\n" +
			"Rows and events that were stored without the subject cannot be erased with it. To erase only the rest, add: --partial"), true
	case deniedFor(err, errreason.LeftOut):
		return notice.Of(ReadLeftOut, "\nTo export the rest, and list what it lacks, add: --partial"), true
	case deniedFor(err, errreason.NeedsClass):
		return notice.Of("In SQL, the class is an option of the table. For a key, name it with: --class CLASS"), true
	case deniedFor(err, errreason.NeedsSubject):
		return notice.Of("Name the person whom the data is about with: --data-subject SUBJECT"), true
	case deniedFor(err, errreason.NeedsOverride):
		return notice.Of("Nothing was written. To make this change anyway, add: --override --reason TEXT"), true
	case deniedFor(err, errreason.ClassRule):
		return notice.Of("Nothing was written. See the rules with: ", notice.Run("graven retention list")), true
	case deniedFor(err, errreason.PeriodFixed):
		return notice.Of("Nothing was written. See what keeps a value with: ", notice.Run("graven retention show KEY")), true
	case deniedFor(err, errreason.Binding):
		return notice.Of("See the bindings with: ", notice.Run("graven retention list")), true
	}
	return notice.Notice{}, false
}

// ReadLeftOut says how to get the data of a person that an export by data subject does not find.
var ReadLeftOut = notice.Of("Add that data to the answer yourself. Read a version of a key with: ", notice.Run("graven get KEY --at RECORD"), "\n"+
	"Read the versions of a person's rows with: ", notice.Run("graven sql 'SELECT * FROM graven.TABLE_history WHERE CONDITION'"))

// showErasure returns the command that prints the record which erased a value.
func showErasure(err error) notice.Notice {
	if erased, ok := errors.AsType[*retention.ErasedError](err); ok {
		return notice.Sprintf("%s", notice.Run("graven show %d", erased.Seq))
	}
	return notice.Run("graven show SEQ")
}

// newClassHint is for a --class that the vault does not have. A class cannot be removed, so a typing error comes first.
func (a *App) newClassHint() notice.Notice {
	hint := notice.Of("Check the name with: ", notice.Run("graven retention list"), "\nIf the class is to be new, create it with: ", notice.Run("graven retention set %s", Quote(OneLine(a.typedFlag("class")))))
	if a.typedFlag("data-subject") != "" {
		hint = notice.Of(hint, " --encrypt")
	}
	return hint
}
