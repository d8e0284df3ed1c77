package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/proof/saved"
	"graven/internal/util/textfile"
)

// maxListFile bounds files that list things one per line, PEM files and a ticket's cluster.json.
const maxListFile = 16 << 20

// InFile puts the name of a file before an error about its content.
func InFile(name string, err error) error {
	if opening := (*fs.PathError)(nil); err == nil || errors.As(err, &opening) && opening.Path == name {
		return err
	}
	if name == "-" {
		name = "standard input"
	}
	return fmt.Errorf("%s: %w", name, err)
}

// ReadProof returns what verify returns for the proof in a file, or on standard input for "-".
func ReadProof[T any](ctx context.Context, a *App, name string, verify func([]byte) (T, error)) (result T, err error) {
	f, err := a.Input(ctx, []string{name}, 0)
	if err != nil {
		return result, err
	}
	defer f.Close()
	result, err = saved.ReadProof(f, verify)
	if damaged := (*saved.DamageError)(nil); errors.As(err, &damaged) {
		err = WithHint(err, "Nothing was verified. To send a proof by mail or chat, create it with ", notice.Run("graven prove --armor"), ".")
	} else {
		err = notAProofAdvice(err)
	}
	return result, InFile(name, err)
}

// ReadCheckpoint returns what open returns for the checkpoint in a file, or on standard input for "-".
func ReadCheckpoint[T any](ctx context.Context, a *App, name string, open func([]byte) (T, error)) (result T, err error) {
	f, err := a.Input(ctx, []string{name}, 0)
	if err != nil {
		return result, err
	}
	defer f.Close()
	result, err = saved.ReadCheckpoint(f, open)
	return result, InFile(name, err)
}

// ReadVKey takes a key as it is, or from FILE or @FILE: the first line with a key of one of the types, so
// that it may be what graven key prints. If there is none, it returns the first key of another type,
// for the caller to explain.
func (a *App) ReadVKey(ctx context.Context, s string, types ...byte) (string, error) {
	name, isFile := strings.CutPrefix(s, "@")
	if !isFile {
		key, err := pickVKey([]byte(s), types)
		if err != nil && existsAsFile(a.Conf.Env.ExpandHome(s)) { // a valid key is never taken for a file
			return a.ReadVKey(ctx, "@"+s, types...)
		}
		if err != nil && s != "" && !strings.Contains(s, "+") { // every key has one
			a.Talk("note: %q is not a verifier key, and there is no such file", Shortened(s))
		}
		if err != nil {
			return s, nil // the caller says what it expects
		}
		return key, nil
	}
	text, err := ReadText(ctx, a.Conf.Env.ExpandHome(name), saved.MaxKeys)
	if err != nil {
		return "", err
	}
	return a.pickFromFile(name, text, types)
}

func (a *App) pickFromFile(name string, text, types []byte) (string, error) {
	if len(text) == 0 {
		return "", WithHint(
			Usage("%s is empty, so it contains no verifier key", name),
			notice.Run("graven key"), " prints a vault's verifier keys again. An actor's verifier key is the line that graven keygen printed.",
		)
	}
	key, err := pickVKey(text, types)
	if err != nil {
		return "", Usage("%s: %w", name, err)
	}
	return key, nil
}

// existsAsFile reports whether a name is that of anything but a directory. A shell may pass a pipe.
func existsAsFile(name string) bool {
	info, err := os.Stat(name)
	return err == nil && !info.IsDir()
}

func pickVKey(text, types []byte) (string, error) {
	key, err := saved.ReadVKey(bytes.NewReader(text), types...)
	if errors.Is(err, proof.ErrInvalid) {
		return saved.ReadVKey(bytes.NewReader(text))
	}
	return key, err
}

// readSigningKey reads a file that holds one unencrypted signing key.
func readSigningKey(ctx context.Context, name string) (string, error) {
	text, err := ReadText(ctx, name, saved.MaxKeys)
	if err != nil {
		return "", err
	}
	key, err := saved.ReadSigningKey(bytes.NewReader(text))
	if err == nil {
		return key, nil
	}
	if _, other := saved.ReadVKey(bytes.NewReader(text)); other == nil && !bytes.Contains(text, []byte("PRIVATE+KEY+")) {
		return "", Usage("%s contains a verifier key; expected the signing key that graven keygen --out created", name)
	}
	return "", Usage("signing key %s: %w", name, err)
}

// ReadPolicyAs returns what parse returns for a witness policy file.
func ReadPolicyAs[T any](ctx context.Context, name string, parse func([]byte) (T, error)) (result T, err error) {
	f, err := OpenInput(ctx, name)
	if err != nil {
		return result, err
	}
	defer f.Close()
	result, err = saved.ReadPolicy(f, parse)
	if errors.Is(err, proof.ErrFormat) || errors.Is(err, proof.ErrUnknownVersion) {
		err = Usage("%s: %w", name, err)
	}
	return result, err
}

func (a *App) ReadProposal(ctx context.Context, name string) (*proof.Proposal, error) {
	f, err := OpenInput(ctx, name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	p, err := saved.ReadProposal(f)
	return p, InFile(name, err)
}

// ReadListFile reads a text file of at most maxListFile bytes, for callers that have no context.
func ReadListFile(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return readNamedText(name, f, maxListFile)
}

func readNamedText(name string, r io.Reader, limit int) ([]byte, error) {
	text, err := textfile.Read(r, limit)
	return text, TextError(name, err)
}

// RefuseEmpty refuses flags that were given an empty value, so that an unset shell variable does not
// switch them off.
func RefuseEmpty(cmd *cobra.Command, names ...string) error {
	for _, name := range names {
		if f := cmd.Flags().Lookup(name); f.Changed && f.Value.String() == "" {
			return Usage("--%s is empty", name)
		}
	}
	return nil
}

// ReadPolicy reads a tlog-policy file.
func (a *App) ReadPolicy(ctx context.Context, name string) (*proof.Policy, error) {
	return ReadPolicyAs(ctx, name, proof.ParsePolicy)
}
