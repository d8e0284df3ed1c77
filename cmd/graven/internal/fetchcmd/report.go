package fetchcmd

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record/retention"
	"graven/internal/ingest/federation"
)

// summary counts the outcomes of a fetch. Its exported fields are the JSON output.
type summary struct {
	Fetched   int    `json:"fetched"`
	Unchanged int    `json:"unchanged"`
	Erased    int    `json:"erased"`
	Lost      int    `json:"lost,omitempty"`
	Skipped   int    `json:"skipped"`
	Seq       uint64 `json:"seq,omitempty"` // the last record that was written
	Source    string `json:"source"`
	At        uint64 `json:"at"`

	Warnings []string `json:"warnings,omitempty"`

	a                             *cli.App
	single                        bool
	bar                           *cli.ProgressBar
	bytes                         int64
	hidden, decrypted, references int
	failure                       error // of the first key that was skipped
}

func (s *summary) add(o federation.Outcome) error {
	switch {
	case o.Skipped != nil && s.single:
		return skipAdvice(fmt.Errorf("key %q: %w", o.Key, o.Skipped))
	case errors.Is(o.Skipped, retention.ErrWrittenOff):
		s.Lost++
		s.a.Talk("lost: %s: %s", s.a.Key(o.Key), cli.OneLine(o.Skipped.Error()))
	case errors.Is(o.Skipped, retention.ErrErased):
		s.Erased++
		s.a.Talk("erased: %s: %s", s.a.Key(o.Key), cli.OneLine(o.Skipped.Error()))
	case o.Skipped != nil:
		s.Skipped++
		s.a.Talk("skipped: %s: %s", s.a.Key(o.Key), cli.OneLine(o.Skipped.Error()))
		if s.failure == nil {
			s.failure = o.Skipped
		}
	case o.Unchanged:
		s.Unchanged++
	default:
		s.addFetched(o)
	}
	if s.bar == nil {
		s.bar = s.a.NewProgress("fetched")
	}
	s.bar.Show(s.Fetched+s.Unchanged, s.bytes, -1)
	return nil
}

func (s *summary) addFetched(o federation.Outcome) {
	s.Fetched, s.Seq = s.Fetched+1, o.Seq
	if o.Hidden {
		s.hidden++
	}
	if o.Reference {
		s.references++
		return
	}
	s.bytes += int64(o.Version.Size)
	if o.Version.Enc != "" {
		s.decrypted++
	}
}

func (s *summary) finish(origin string, at uint64) error {
	s.Source, s.At, s.Warnings = origin, at, s.a.Warned()
	if s.bar != nil {
		s.bar.End()
	}
	if s.hidden > 0 {
		s.a.Talk("note: the chain of custody of %s begins at this source. To see whether the source fetched a value itself, you need the role read for its entire vault.", cli.CountOf(s.hidden, "value"))
	}
	if s.decrypted > 0 {
		s.a.Talk("note: the source encrypts %s. A shred there does not erase your copy.", cli.CountOf(s.decrypted, "value"))
	}
	if s.references > 0 {
		s.a.Talk("note: stored %s, with the proof of a value but not its bytes", cli.CountOf(s.references, "reference"))
	}
	if s.Fetched+s.Unchanged+s.Erased+s.Lost+s.Skipped == 0 {
		s.a.Talk("note: the source has no key with this prefix")
	}
	err := s.a.Print(s, func(w io.Writer) {
		fmt.Fprintf(w, "fetched=%d unchanged=%d erased=%d skipped=%d source=%s at=%d", s.Fetched, s.Unchanged, s.Erased, s.Skipped, cli.OneLine(origin), at)
		if s.Lost > 0 {
			fmt.Fprintf(w, " lost=%d", s.Lost)
		}
		if s.Seq > 0 {
			fmt.Fprintf(w, " seq=%d", s.Seq)
		}
		fmt.Fprintln(w)
	})
	if err == nil && s.failure != nil {
		err = skipAdvice(fmt.Errorf("skipped %s; the first: %w", cli.CountOf(s.Skipped, "key"), s.failure))
	}
	return err
}

func skipAdvice(err error) error {
	switch {
	case errors.Is(err, client.ErrUnproven):
		return target.Answered(err)
	case errors.Is(err, federation.ErrExists):
		return cli.WithHint(err, "Choose another name with --as, or replace the value with --overwrite; its history is kept.")
	case errors.Is(err, federation.ErrEncrypted):
		return cli.WithHint(err, "Choose a class for the copy with --class. Only a copy in an encrypted class can be shredded later; --class main stores it in clear text.")
	case errors.Is(err, federation.ErrBadCustody):
		return cli.WithHint(err, "The source has the value, but what it says about the value's earlier custody does not verify. Tell its operator.")
	}
	return err
}

// sourceFlags renames the flags in messages that were written for --server.
var sourceFlags = strings.NewReplacer(
	"--token-file", "--source-token-file", "GRAVEN_TOKEN", target.SourceTokenVariable, "--server-ca", "--source-ca",
	"--client-cert", "--source-client-cert", "--client-key", "--source-client-key",
)

// rewordedError has another text than the error that it matches.
type rewordedError struct {
	text string
	err  error
}

func (e *rewordedError) Error() string { return e.text }
func (e *rewordedError) Unwrap() error { return e.err }

// sourceFailed names the source in its error, and gives advice that fits it.
func sourceFailed(ctx context.Context, source cli.Config, err error) error {
	err = target.Answered(err)
	kept, stateErr := target.KeptCheckpoint(source)
	if stateErr != nil {
		return err
	}
	hint := (&cli.App{Conf: source}).Hint(err).Map(sourceFlags.Replace)
	history, isHistory := errors.AsType[*federation.HistoryError](err)
	_, isFork := errors.AsType[*client.ForkError](err)
	_, missing := os.Stat(kept)
	switch {
	case isHistory:
		hint = notice.Of(saveEvidence(ctx, kept, history))
	case isFork:
		hint = notice.Sprintf("Both checkpoints are saved as evidence, in the files %s.fork-*. Check them with: graven verify FILE.proof --old FILE.known --vkey @SOURCE.vkey", cli.OneLine(kept))
	case isKeyUnknown(err):
		hint = notice.Of("Get the source's verifier key from its operator, who prints it with ", notice.Run("graven key"), ". Pass it once with --vkey VKEY or @FILE.")
	case errors.Is(err, base.ErrOtherKey):
	case errors.Is(err, client.ErrLie) && missing == nil:
		hint = notice.Of(hint, fmt.Sprintf("\nThe source may also have rolled back its log. The newest checkpoint that it has signed is in %s; keep it as evidence.", cli.OneLine(kept)))
	case errors.Is(err, base.ErrNoVault):
		hint = notice.Of("Name the source's vault in the URL: SERVER/log/VAULT. --vault chooses your own.")
	case errors.Is(err, base.ErrNotFound):
		hint = notice.Of("The source has proven that the key has no value. To copy all keys that begin with it, use --prefix.")
	case errors.Is(err, base.ErrBusy):
		hint = notice.Of("Check that the source is running at that address, and run the command again.")
	}
	text := fmt.Sprintf("source %s: %s", source.Server, sourceFlags.Replace(err.Error()))
	return cli.WithHint(&rewordedError{text, err}, hint)
}

// saveEvidence writes the files that the client writes for a fork, and returns advice.
func saveEvidence(ctx context.Context, kept string, e *federation.HistoryError) string {
	sum := sha256.Sum256(e.Known)
	name := fmt.Sprintf("%s.fork-%x", kept, sum[:8])
	err := cli.WriteFile(ctx, name+".known", cli.BytesTo(e.Known))
	if err == nil && e.Proof != nil {
		err = cli.WriteFile(ctx, name+".proof", cli.BytesTo(e.Proof))
	}
	switch name = cli.Quote(cli.OneLine(name)); {
	case err != nil:
		return "The evidence could not be saved: " + cli.OneLine(err.Error())
	case e.Proof == nil:
		return fmt.Sprintf("The source has rolled back its log. The checkpoint that it signed before is in %s.known; keep it as evidence.", name)
	}
	return fmt.Sprintf("The evidence is saved. Check it with: graven verify %[1]s.proof --old %[1]s.known --vkey @SOURCE.vkey", name)
}

func isKeyUnknown(err error) bool {
	return errors.Is(err, errreason.UnknownLogKey)
}

// ownServerFailed adds advice to an error about the key of the user's own server.
func ownServerFailed(err error) error {
	if isKeyUnknown(err) || errors.Is(err, proof.ErrOrigin) || errors.Is(err, proof.ErrSignature) {
		return cli.WithHint(err, "Pass the verifier key of your own server once with --server-vkey VKEY or @FILE. For fetch, --vkey is the source's key.")
	}
	return err
}
