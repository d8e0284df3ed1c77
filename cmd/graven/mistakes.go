package main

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

	"graven"
	"graven/proof"
	"graven/reads"
)

// withUsageHint turns err into a usage error that prints hint and then points to cmd's help.
func withUsageHint(err error, cmd *cobra.Command, hint string) error {
	return withHint(&usageError{err}, hint+"\nSee: "+cmd.CommandPath()+" --help")
}

// argsWithHint is like args, and prints hint if the check fails.
func argsWithHint(check cobra.PositionalArgs, hint string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, argv []string) error {
		if err := args(check)(cmd, argv); err != nil {
			return withUsageHint(err, cmd, hint)
		}
		return nil
	}
}

// outputAdvice adds a hint to an invalid output format, since -o is easily mistaken for --out.
func outputAdvice(cmd *cobra.Command, err error) error {
	if cmd.Flags().Changed("output") && cmd.Flags().Lookup("out") != nil {
		return withUsageHint(err, cmd, "-o chooses the output format. To write to a file, use --out FILE.")
	}
	return err
}

// missingAtSign returns a usage error if s is not a verifier key but the name of a file.
func missingAtSign(s string) error {
	if _, err := proof.ParseVKey(s); err == nil {
		return nil
	}
	if info, err := os.Stat(s); err == nil && !info.IsDir() {
		return withHint(
			usage("%q is a file name, not a verifier key", s),
			"To read the key from that file, put @ before its name: "+quote("@"+oneLine(s)),
		)
	}
	return nil
}

// signingKeyAdvice adds a hint to the error for a --sign file that was written as @FILE.
func signingKeyAdvice(name string, err error) error {
	if file, ok := strings.CutPrefix(name, "@"); ok && errors.Is(err, os.ErrNotExist) {
		return withHint(err, "--sign takes a file name without @: --sign "+quote(oneLine(file)))
	}
	return err
}

// signerAdvice adds a hint to an error from checking a transaction's signature against --signer.
func signerAdvice(err error) error {
	if errors.Is(err, proof.ErrSignature) {
		return withHint(err, "The transaction was not signed with the key in --signer. Check that this is the verifier key that the actor had at the time. If it is, do not accept the transaction as theirs.")
	}
	return err
}

// notAProofAdvice adds a hint to the error for a file whose first line is not that of a proof.
func notAProofAdvice(err error) error {
	if errors.Is(err, proof.ErrFormat) && strings.Contains(err.Error(), "proof file: line 1: ") {
		return withHint(err, "This is not a proof file. Give the file that graven prove wrote. To compare a file with the proven value, add --value FILE.")
	}
	return err
}

// showsAbsence reports whether claim says that a single key has no value.
func showsAbsence(claim proof.Claim) bool {
	switch c := claim.(type) {
	case proof.Absent:
		return true
	case proof.Past:
		return !c.Version.Live
	}
	return false
}

// isWriteOnceRefusal reports whether a write was denied because its key is write-once. It looks at
// the message, because a server's error carries nothing else that tells denials apart.
func isWriteOnceRefusal(err error) bool {
	return errors.Is(err, graven.ErrDenied) && (strings.Contains(err.Error(), "the vault policy makes keys with the prefix") ||
		strings.Contains(err.Error(), "is written once")) // from a 0.1.0 server
}

// addressHint returns advice for a wrong --server URL or a busy port, or "".
func (a *app) addressHint(cmd *cobra.Command, err error) string {
	if u, bad := url.Parse(a.conf.Server); bad == nil && strings.Contains(err.Error(), "405 Method Not Allowed") {
		if base, _, isConsole := strings.Cut(u.Path+"/", "/console/"); isConsole {
			server := url.URL{Scheme: u.Scheme, Host: u.Host, Path: base}
			return "That is the URL of the web console. Use the server's own URL: --server " + quote(server.String())
		}
	}
	op, ok := errors.AsType[*net.OpError](err)
	if !ok || !errors.Is(op, syscall.EADDRINUSE) {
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

// restoreLedgerAdvice says how to get back the missing read ledger of a vault. A repair cannot do that.
func (a *app) restoreLedgerAdvice(vault string) string {
	return fmt.Sprintf("Restore the read ledger from a backup that has it: graven restore BACKUP --store %s --vault %s",
		quote(oneLine(a.conf.Store)), vault+reads.Suffix)
}

// signedBy advises whose document was refused because too few keys have signed it.
func signedBy(err error) error {
	if errors.Is(err, graven.ErrDenied) {
		return withHint(err, "See whose signatures are required with: graven authority. To collect them, start with graven authority propose, graven policy set --propose or graven witnesses set --propose.")
	}
	return err
}
