package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"graven/internal/client"
	"graven/internal/copy/restoring"
	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/proof/evidence"
	"graven/internal/format/proof/tsa"
	"graven/internal/format/record/anchoring"
	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
	"graven/internal/format/verdict"
	"graven/internal/server/signer/device"
	"graven/internal/sql/proven"
	"graven/internal/util/filename"
	"graven/internal/util/oserr"
	"graven/internal/util/platform"
	"graven/internal/wire/errkind"
)

// Exit codes. 128 and a signal's number: it was interrupted; what was
// acknowledged is durable.
const (
	ExitOK          = iota
	ExitDamage      // verification failed, or damage was found
	ExitUsage       // wrong use: the command line, the settings, a value over its limit
	ExitNotFound    // no such store, vault, key, record, file; or an erased value
	ExitDenied      // no permission, read-only, under retention, or without the data key
	ExitUnavailable // locked, disk full, poisoned: try again later
	ExitConflict    // it exists already, or an idempotency id was used for something else
	ExitOther
)

// UsageError is wrong use of the command.
type UsageError struct{ Err error }

func (e *UsageError) Error() string { return e.Err.Error() }
func (e *UsageError) Unwrap() error { return e.Err }

// Usage returns an error that ends the program with [ExitUsage]. It formats as [fmt.Errorf] does.
func Usage(format string, args ...any) error { return &UsageError{fmt.Errorf(format, args...)} }

// advisedError is an error with advice of its own.
type advisedError struct {
	error
	hint notice.Notice
}

func (e *advisedError) Unwrap() error { return e.error }

// WithHint returns err with advice that replaces the usual advice for its kind. [notice.Of] joins the parts of the hint.
// An empty hint means none.
func WithHint(err error, hint ...any) error { return &advisedError{err, notice.Of(hint...)} }

// FullAt names the directory whose disk is full, if an error says that one is.
func FullAt(dir string, err error) error {
	if errors.Is(err, base.ErrFull) {
		return fmt.Errorf("%s: %w", dir, err)
	}
	return err
}

// ErrDamage ends a command that found damage and told of it line by line.
var ErrDamage = errors.New("damage was found")

// signsOfChange returns the errors that give err the verdict "changed".
func signsOfChange(err error) []error {
	signs := []error{
		base.ErrDamaged, base.ErrFork, base.ErrLost, base.ErrOtherKey, ErrDamage, proof.ErrSignature, proof.ErrQuorum, proof.ErrOrigin,
		proof.ErrProof, proof.ErrTooOld, proof.ErrSubject, proof.ErrValue, proof.ErrDamaged, client.ErrLie, restoring.ErrLoss,
	}
	if verdict.CannotTell(err) { // the rest come with every refusal of their format
		return signs
	}
	return append(signs, proof.ErrFormat, proven.ErrRows, evidence.ErrEvidence, tsa.ErrToken)
}

// Code finds the exit code of an error. The first row that matches decides.
func Code(err error) int {
	for _, row := range []struct {
		code   int
		errors []error
	}{
		{ExitUnavailable, []error{stamping.ErrUnavailable, anchoring.ErrUnavailable, device.ErrUnavailable, errkind.ErrElsewhere}},
		{ExitDenied, []error{errreason.StaysReadable}}, // also if nothing else of the subject is found
		{ExitNotFound, []error{stamping.ErrNoAuthority, stamping.ErrNotStamped, anchoring.ErrNoLog, anchoring.ErrNotAnchored}},
		{ExitDamage, signsOfChange(err)},
		{ExitUsage, []error{base.ErrLimit, base.ErrInvalid}},
		{ExitUnavailable, []error{base.ErrLocked, base.ErrBusy, base.ErrFull, base.ErrPoisoned, base.ErrUnfinished, base.ErrInterrupted, syscall.ENOSPC}},
		{ExitConflict, []error{base.ErrConflict, base.ErrStoreExists, base.ErrNotEmpty, base.ErrVaultExists, fs.ErrExist}},
		{ExitDenied, []error{base.ErrDenied, base.ErrReadOnly, retention.ErrNoKey, fs.ErrPermission, syscall.EROFS}},
		{ExitNotFound, []error{base.ErrNoStore, base.ErrNoVault, base.ErrNotFound, retention.ErrErased, base.ErrFuture, fs.ErrNotExist, syscall.ENOTDIR}},
	} {
		for _, e := range row.errors {
			if oserr.Is(err, e) {
				return row.code
			}
		}
	}
	switch {
	case oserr.InUse(err):
		return ExitUnavailable
	case errors.As(err, new(*filename.ForbiddenError)):
		return ExitUsage
	}
	return ExitOther
}

// Finish reports how a run of cmd ended and returns its exit code.
func (a *App) Finish(ctx context.Context, cmd *cobra.Command, err error) int {
	defer a.printPipedCommands()
	var u *UsageError
	var s SignalError
	var ended ExitError
	var start *StartError
	switch {
	case err == nil:
		return ExitOK
	case errors.As(err, &ended):
		return int(ended)
	case oserr.Is(err, syscall.EPIPE):
		return SignalError{syscall.SIGPIPE}.code() // whoever read our output has gone: nobody to tell
	case errors.As(err, &u):
		hint := notice.Of("See: " + cmd.CommandPath() + " --help")
		if advised := (*advisedError)(nil); errors.As(err, &advised) {
			hint = advised.hint
		}
		a.owner(err).Talk("graven: %s\n%s", a.Message(err), hint)
		a.explainExposed(err)
		return ExitUsage
	case (errors.Is(err, context.Canceled) || errors.As(err, &s)) && errors.As(context.Cause(ctx), &s):
		a.Talk("graven: %v; every acknowledged write is durable", s)
		if unfinished, ok := errors.AsType[*unfinishedError](err); ok {
			a.Talk("%s", unfinished.outcome)
		}
		return s.code()
	}
	message := notice.Of("graven: ", a.Message(err))
	if errors.As(err, &start) {
		a.Talk("%s", message)
		return start.code()
	}
	if hint := a.owner(err).addressHint(cmd, err); hint != "" {
		message = notice.Of(message, "\n", hint)
	} else if hint := a.Hint(err); hint.Text != "" {
		message = notice.Of(message, "\n", hint)
	}
	a.owner(err).Talk("%s", message)
	a.explainExposed(err)
	return Code(err)
}

// Message returns an error as one line.
func (a *App) Message(err error) notice.Notice {
	return notice.Of(err).Map(func(text string) string { return a.Line(strings.ReplaceAll(text, "\n", "; ")) })
}

// Hint says what to do.
func (a *App) Hint(err error) notice.Notice {
	a, err = a.owner(err), errreason.With(err, errkind.Reasons(err)...)
	var advised *advisedError
	var advising interface{ Advice() notice.Notice }
	var conflict *base.ConflictError
	var fork *client.ForkError
	if hint := a.ownerHint(err); hint != "" {
		return notice.Of(hint)
	}
	if hint, is := endHint(err, a.Conf.Vault); is {
		return notice.Of(hint)
	}
	if errors.As(err, &advised) && deniedFor(err, errreason.ClassRule) { // the command knows which rule
		return advised.hint
	}
	if hint, is := retentionHint(err); is && (!errors.As(err, &advising) || advising.Advice().Text == "") {
		return notice.Of(hint)
	}
	switch {
	case deniedFor(err, errreason.WriteOnce): // first, because a server's refusal comes with advice about grants
		return notice.Of("Nothing was written. A write-once key cannot be changed or deleted. Store the new value under another key.")
	case errors.As(err, new(*proof.NewOriginError)): // before any advice about a wrong key
		return notice.Of("Ask the log's operator about the loss. If you accept it, pass the new key with " + a.Conf.KeyFlag() + ". Old proofs still verify with the old key.")
	case errors.Is(err, errreason.UnknownClass) && a.typedFlag("class") != "":
		return notice.Of(a.newClassHint())
	case errors.As(err, &advised):
		return advised.hint
	case errors.As(err, &advising):
		return advising.Advice()
	case errors.As(err, &conflict) && conflict.ID != "":
		return notice.Sprintf("Use a new id only if that record is another write; see: %s", notice.Run("graven show %d", conflict.Seq))
	case errors.As(err, &conflict) && conflict.Signed:
		return notice.Sprintf("To write the same request again, sign it with a new --id, or see: %s", notice.Run("graven show %d", conflict.Seq))
	case errors.As(err, &conflict) && conflict.Key != "":
		return notice.Of("Nothing was written. Before you try again, see the key's versions with: ", notice.Run("graven history %s", Quote(conflictingKey(conflict))))
	case errors.As(err, &conflict) && conflict.Wanted == "": // a server says no more to who may only write
		return notice.Of("Nothing was written. You need read access to see the current state.")
	case errors.As(err, &conflict): // of a policy
		return notice.Of("Nothing was written. Check the current vault policy with ", notice.Run("graven policy"), " before you try again.")
	case errors.As(err, &fork):
		return notice.Of("The log's signing key has signed two conflicting histories. Both checkpoints were saved as evidence, next to the last checkpoint seen from this server.")
	case errors.Is(err, client.ErrLie):
		return notice.Of("The server's answer failed verification and was not used. Either the server is faulty or dishonest, or " + a.Conf.KeyFlag() + " belongs to another log.")
	case errors.Is(err, base.ErrFork):
		return notice.Of("The log's signing key has signed two conflicting histories. This also happens if a vault is copied and both copies are written to. Keep both as evidence.")
	case errors.Is(err, stamping.ErrNoAuthority):
		return notice.Of("To name one, run: ", notice.Run("graven timestamp set --tsa URL --tsa-root FILE"))
	case errors.Is(err, anchoring.ErrNoLog):
		return notice.Of("To name one, run: ", notice.Run("graven anchor set --log URL --anchor-key @FILE"))
	case errors.Is(err, base.ErrReadOnly) && a.awaitsAdoption():
		return notice.Of("If nothing newer than the backup was ever given out, run: ", notice.Run("graven adopt --nothing-newer"), "\nOtherwise see: graven manual restore")
	case errors.Is(err, base.ErrUnfinished):
		return notice.Of("Run the sync again; it resumes where it stopped.")
	case errors.Is(err, base.ErrVaultExists):
		return notice.Of("Use the existing vault with --vault NAME, or choose another name.")
	case errors.Is(err, base.ErrNoStore):
		return notice.Of(noStoreHint(a.Conf.Store))
	case errors.Is(err, base.ErrNotEmpty):
		return notice.Of("Choose a new or empty directory with --store DIR.")
	case errors.Is(err, base.ErrStoreExists):
		return notice.Of("Nothing in the store was changed. "+a.EmptiedOutput()+"To print the vault's verifier keys again, run: ", notice.Run("graven key"))
	case errors.Is(err, errkind.ErrElsewhere):
		return notice.Of("Nothing was read or written. Give a node of that region with --server URL.")
	case errors.Is(err, base.ErrNoVault):
		return notice.Of("Choose a vault with --vault NAME, or create one with: ", notice.Run("graven vault create %s", Quote(a.Conf.Vault)))
	case errors.Is(err, base.ErrLocked):
		return notice.Of("Wait for that process to end (--lock-wait sets how long), or stop it. Read-only commands still work. If the process is graven serve, write through it with --server URL" +
			orAsOwner(a.Conf.Store) + "; stop it for commands that work on files, such as repair.")
	case errors.Is(err, base.ErrFull):
		return notice.Of("Free some disk space and try again. No part of the refused transaction was written.")
	case oserr.Is(err, syscall.ENOSPC):
		return notice.Of("There is no disk space for the output. Any transaction that was already committed is durable; see ", notice.Run("graven log -n 2"), ".")
	case errors.Is(err, base.ErrRefused):
		return notice.Of("The signer does not know this vault yet, or the vault differs from what the signer last signed: it was rolled back, or another copy was written to. If the vault is new to the signer, or was restored and no newer checkpoint was ever given out, run this on the signer's machine: graven signer accept CHECKPOINT --dir DIR")
	case errors.Is(err, device.ErrUnavailable):
		return notice.Of("Check that the key device is running, has the key and accepts the token, and try again.")
	case errors.Is(err, base.ErrNoSigner):
		return notice.Of("Start the signer with graven signer, or give its socket with --signer-socket. Read-only commands still work.")
	case errors.Is(err, base.ErrPoisoned):
		return notice.Of("A disk write failed, so the vault stopped accepting writes. Correct the cause that is named above, and repeat the command: the vault recovers when it is opened.")
	case errors.Is(err, base.ErrPassphrase):
		return notice.Of("Give the passphrase with --passphrase-file FILE. If it is lost, restore unencrypted copies of the signing keys. Without them you can still read, verify and back up, but not write.")
	case deniedFor(err, errreason.NeedsReason) && !errors.Is(err, errreason.NeedsFeature):
		return notice.Of("Give one with --reason TEXT.")
	case deniedFor(err, errreason.AppendOnly, errreason.NeedsReason), deniedFor(err, errreason.HoldsUnconfirmed):
		return notice.Notice{} // no signature or right helps, and the message has its own advice
	case errors.Is(err, base.ErrDenied):
		return notice.Of("See who may write with: ", notice.Run("graven policy"), ". Actors listed there must sign their writes: --actor NAME --sign FILE.")
	case errors.Is(err, base.ErrFuture):
		return notice.Of("See the newest record with: ", notice.Run("graven log -n 1"))
	case errors.Is(err, base.ErrNotFound):
		return notice.Of("See the current keys with: ", notice.Run("graven list"), "\nFor earlier ones, add --at AT.")
	case errors.Is(err, proof.ErrDamaged):
		// Stored audit reports tell readers and scripts to look for the words before the colon.
		return notice.Of("The proof is sound, and the log contradicts itself: it has signed records that cannot all be true. Keep the file: it is evidence for anyone who has the log's verifier key.")
	case errors.Is(err, proof.ErrSubject):
		return notice.Of("The proof is valid, but it is about something else. Ask for a proof of the subject that you need.")
	case errors.Is(err, proof.ErrQuorum):
		return notice.Of("The log has signed this checkpoint, but too few of your witnesses have. Ask for a proof under a checkpoint that they have cosigned.")
	case errors.Is(err, proof.ErrSignature):
		return notice.Of("If the log's key has changed, ask its operator for the proof from graven key handover, and pass it to verify with --handover FILE. " +
			"Evidence from before the change needs the earlier key and no handover.")
	case errors.Is(err, proof.ErrOrigin):
		return notice.Of("The proof and the verifier key or checkpoint belong to different logs. Each vault has its own verifier key, which graven key --vault NAME prints.")
	case errors.Is(err, proof.ErrTooOld):
		return notice.Of("Ask for a newer proof: this one dates from when the log had fewer records than you require.")
	case errors.Is(err, base.ErrUnsupported), errors.Is(err, proof.ErrUnknownVersion):
		return notice.Of("If this was written by a newer version of Graven, it may be intact. Use a newer version to read it.")
	case errors.Is(err, proof.ErrTooLarge):
		return notice.Of("Nothing was verified, and nothing is known to be wrong. Check that this is the right file, or ask for a proof of less.")
	case errors.Is(err, base.ErrDerived):
		return notice.Notice{} // it says what makes it again
	case errors.Is(err, base.ErrDamaged):
		return notice.Of("List all damage with: ", notice.Run("graven check"), "\n", a.RepairHint())
	case errors.Is(err, fs.ErrExist):
		return notice.Of("Nothing was changed. Choose a file name that does not exist yet.")
	case errors.Is(err, base.ErrNoLinks):
		return notice.Notice{} // the error says what to do
	case oserr.InUse(err):
		return notice.Of("Close the program that has the file open, and try again.")
	case errors.Is(err, fs.ErrPermission):
		return notice.Of("Check the owner and permissions of the file or directory, or run the command as another user.")
	}
	return notice.Notice{}
}

// conflictingKey returns the key of a conflict as an argument.
func conflictingKey(conflict *base.ConflictError) string {
	key, err := strconv.Unquote(conflict.Key)
	if err != nil || strings.HasPrefix(key, "-") { // that would be taken for a flag
		return "KEY"
	}
	return FormatKey([]byte(key))
}

// orAsOwner completes the advice for a user whom the socket of the store's server does not admit.
func orAsOwner(store string) string {
	if info, err := os.Stat(store); err == nil {
		if uid, _, ok := platform.Owner(info); ok && os.Geteuid() != 0 && os.Geteuid() != uid {
			return ", or run the command as the store's owner"
		}
	}
	return ""
}

// deniedFor reports whether err is a denial for one of the reasons.
func deniedFor(err error, reasons ...errreason.Reason) bool {
	return errors.Is(err, base.ErrDenied) && slices.ContainsFunc(reasons, func(r errreason.Reason) bool { return errors.Is(err, r) })
}

// noStoreHint looks around the directory that was named for the one that was meant.
func noStoreHint(dir string) notice.Notice {
	has := func(parts ...string) bool {
		_, err := os.Stat(filepath.Join(parts...))
		return err == nil
	}
	switch {
	case has(dir, "backup.txt"):
		return notice.Sprintf("%s is a backup, not a store. Restore it first, and then use the new store: %s", OneLine(dir), notice.Run("graven restore %s --store NEWDIR", Quote(OneLine(dir))))
	case has(dir, "log") && has(dir, "blocks"):
		return notice.Sprintf("%s is a vault's folder. Use the store that contains it: --store %s", dir, filepath.Join(dir, "..", ".."))
	case filepath.Base(dir) == "vaults":
		return notice.Sprintf("Use the store that contains it: --store %s", filepath.Dir(dir))
	case has(dir, "keys") && has(dir, "store", "vaults"):
		return notice.Sprintf("%s is an envelope. Use the store inside it: --store %s", dir, filepath.Join(dir, "store"))
	case has(dir, "keys") && has(dir, "store.img"):
		return notice.Sprintf("%s is an envelope on an image. Copy it to a store first: graven-envelope export %[1]s NEWDIR", dir)
	case has(dir, DefaultStore, "vaults"):
		return notice.Sprintf("There is a store inside that directory: --store %s", filepath.Join(dir, DefaultStore))
	}
	return notice.Of("Choose an existing store with --store DIR or GRAVEN_STORE, or create one with: ", notice.Run("graven init"))
}

// ExitError ends the program with a code, as another program ended, in silence.
type ExitError int

func (e ExitError) Error() string { return fmt.Sprintf("the command exited with code %d", int(e)) }

// StartError says that the command did not start.
type StartError struct {
	Name string
	Err  error
}

func (e *StartError) Error() string {
	why := e.Err
	var look *exec.Error
	if errors.As(why, &look) {
		why = look.Err
	}
	var path *fs.PathError
	if errors.As(why, &path) {
		why = path.Err
	}
	return fmt.Sprintf("cannot start %s: %v; nothing was recorded", e.Name, why)
}

// code is that of shells.
func (e *StartError) code() int {
	if errors.Is(e.Err, exec.ErrNotFound) || errors.Is(e.Err, fs.ErrNotExist) {
		return 127
	}
	return 126
}
