package cli

// This file recognizes common mistakes on the command line and says how to correct them.

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strconv"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/server/reads"
	"graven/internal/util/oserr"
	"graven/internal/wire/errkind"
)

// WithUsageHint turns err into a usage error that prints hint and then points to cmd's help.
func WithUsageHint(err error, cmd *cobra.Command, hint ...any) error {
	return WithHint(&UsageError{err}, notice.Of(hint...), "\nSee: "+cmd.CommandPath()+" --help")
}

// ArgsWithHint is like Args, and prints hint if the check fails.
func ArgsWithHint(check cobra.PositionalArgs, hint ...any) cobra.PositionalArgs {
	return func(cmd *cobra.Command, argv []string) error {
		if err := Args(check)(cmd, argv); err != nil {
			return WithUsageHint(err, cmd, hint...)
		}
		return nil
	}
}

// outputAdvice adds a hint to an invalid output format, since -o is easily mistaken for --out.
func outputAdvice(cmd *cobra.Command, err error) error {
	if cmd.Flags().Changed("output") && cmd.Flags().Lookup("out") != nil {
		return WithUsageHint(err, cmd, "-o chooses the output format. To write to a file, use --out FILE.")
	}
	return err
}

// signingKeyAdvice adds a hint to the error for a --sign file that was written as @FILE.
func signingKeyAdvice(name string, err error) error {
	if file, ok := strings.CutPrefix(name, "@"); ok && errors.Is(err, os.ErrNotExist) {
		return WithHint(err, "--sign takes a file name without @: --sign "+Quote(OneLine(file)))
	}
	return err
}

// SignerAdvice adds a hint to an error from checking a transaction's signature against --signer.
func SignerAdvice(err error) error {
	if errors.Is(err, proof.ErrSignature) {
		return WithHint(err, "The transaction was not signed with the key in --signer. Check that this is the verifier key that the actor had at the time. If it is, do not accept the transaction as theirs.")
	}
	return err
}

// notAProofAdvice adds a hint to the error for a file whose first line is not that of a proof.
func notAProofAdvice(err error) error {
	if errors.Is(err, errreason.NotAProof) {
		return WithHint(err, "This is not a proof file. Give the file that graven prove wrote. To compare a file with the proven value, add --value FILE.")
	}
	return err
}

// ShowsAbsence reports whether claim says that a single key has no value.
func ShowsAbsence(claim proof.Claim) bool {
	switch c := claim.(type) {
	case proof.Absent:
		return true
	case proof.Past:
		return !c.Version.Live
	}
	return false
}

// addressHint returns advice for a wrong --server URL or a busy port, or "".
func (a *App) addressHint(cmd *cobra.Command, err error) string {
	if u, bad := url.Parse(a.Conf.Place().Name); bad == nil && u.Host != "" && errkind.Has(err, errreason.WrongMethod) {
		if base, _, isConsole := strings.Cut(u.Path+"/", "/console/"); isConsole {
			server := url.URL{Scheme: u.Scheme, Host: u.Host, Path: base}
			return "That is the URL of the web console. Use the server's own URL: --server " + Quote(server.String())
		}
	}
	op, ok := errors.AsType[*net.OpError](err)
	if !ok || !oserr.Is(op, syscall.EADDRINUSE) {
		return ""
	}
	busy, ok := op.Addr.(*net.TCPAddr)
	if !ok {
		return ""
	}
	hint := ""
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if strings.HasSuffix(f.Name, "listen") && strings.HasSuffix(f.Value.String(), ":"+strconv.Itoa(busy.Port)) {
			hint = fmt.Sprintf("Port %d is already in use. Stop the process that uses it, or choose another port with --%s HOST:PORT.", busy.Port, f.Name)
		}
	})
	return hint
}

// RestoreLedgerAdvice says how to get back the missing read ledger of a vault. A repair cannot do that.
func (a *App) RestoreLedgerAdvice(vault string) notice.Notice {
	return notice.Of("Restore the read ledger from a backup that has it: ", notice.Run("graven restore BACKUP --vault %s", Quote(vault+reads.Suffix)))
}

// SignedBy advises whose document was refused because too few keys have signed it.
func SignedBy(err error) error {
	if errors.Is(err, base.ErrDenied) {
		return WithHint(err, "See whose signatures are required with: ", notice.Run("graven authority"), ". To collect them, write a proposal: add --propose FILE to a change of the policy or the witnesses, or see graven authority propose --help.")
	}
	return err
}
