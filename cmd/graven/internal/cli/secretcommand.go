package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/kballard/go-shellquote"

	"graven/internal/engine/base"
)

const (
	secretCommandTime   = time.Minute // long enough to touch a token or to type its PIN
	secretCommandOutput = 8192        // bytes
)

// SecretCommand is a program that prints a secret, with its arguments. It is a JSON array of strings, or words that are
// quoted as in a shell. No shell runs it, so nothing is expanded.
type SecretCommand string

func (c SecretCommand) words() (words []string, err error) {
	if text := strings.TrimSpace(string(c)); strings.HasPrefix(text, "[") {
		err = json.Unmarshal([]byte(text), &words)
	} else if words, err = shellquote.Split(text); err == nil {
		for _, word := range words {
			if word != "" && strings.Trim(word, "|&;<>") == "" || strings.HasPrefix(word, "$") {
				// As an argument of echo, it would silently become the secret.
				return nil, Usage("no shell runs the command, so %q has no special meaning; use a script, or sh -c '…'", word)
			}
		}
	}
	if err != nil {
		return nil, Usage("expected a program and its arguments: %w", err)
	}
	if len(words) == 0 || words[0] == "" {
		return nil, Usage("expected a program and its arguments")
	}
	return words, nil
}

// Run returns what the program prints. env adds to the environment. No error quotes the secret.
//
// The program runs twice. If its output varied, as a random key or an answer with a request id does, then keys that are
// encrypted with it could never be opened again.
func (c SecretCommand) Run(ctx context.Context, env ...string) ([]byte, error) {
	secret, err := c.runOnce(ctx, env)
	if err != nil {
		return nil, err
	}
	again, err := c.runOnce(ctx, env)
	if err == nil && !bytes.Equal(again, secret) {
		return nil, Usage("the program printed different secrets in two runs; it must print the same one each time, and nothing else")
	}
	return again, err
}

// runOnce gives the program no standard input, which belongs to Graven's own command.
//
//safeguard:none a server runs it only at startup, which fails without it
func (c SecretCommand) runOnce(ctx context.Context, env []string) ([]byte, error) {
	words, err := c.words()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, secretCommandTime, fmt.Errorf("it did not finish within %v", secretCommandTime))
	defer cancel()
	secret, complaint := &firstBytes{limit: secretCommandOutput, full: cancel}, &firstBytes{limit: 1024, full: func() {}}
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), env...), secret, complaint
	cmd.WaitDelay = 5 * time.Second // an agent that the program has started may keep the pipes open
	if err := cmd.Start(); err != nil {
		return nil, Usage("cannot start the program: %w", err)
	}
	err = cmd.Wait()
	switch {
	case len(secret.text) > secret.limit:
		return nil, Usage("%s printed more than %d bytes", words[0], secret.limit)
	case err == nil || errors.Is(err, exec.ErrWaitDelay):
		return secret.text, nil
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	}
	if said := bytes.Join(bytes.Fields(complaint.text), []byte(" ")); len(said) > 0 {
		err = fmt.Errorf("%w: %s", err, said)
	}
	return nil, WithHint(&secretCommandError{words[0], err}, "Check the key service and the program's credentials, and try again.")
}

// secretCommandError counts as an outage, since the usual cause is a key service that does not answer.
type secretCommandError struct {
	program string
	cause   error
}

func (e *secretCommandError) Error() string   { return fmt.Sprintf("%s failed: %v", e.program, e.cause) }
func (e *secretCommandError) Unwrap() []error { return []error{base.ErrBusy, e.cause} }

// firstBytes keeps one byte more than its limit, and calls full for each write beyond the limit.
type firstBytes struct {
	text  []byte
	limit int
	full  func()
}

func (b *firstBytes) Write(p []byte) (int, error) {
	if b.text = append(b.text, p[:min(len(p), b.limit+1-len(b.text))]...); len(b.text) > b.limit {
		b.full()
	}
	return len(p), nil
}
