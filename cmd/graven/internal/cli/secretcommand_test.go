package cli

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"
)

func TestSecretCommandOutput(t *testing.T) {
	t.Parallel()
	for command, want := range map[SecretCommand]string{
		`printf %s 'a  b' "c d" *`:   "a  bc d*",
		`["printf", "%s", "$a |"]`:   "$a |",
		`sh -c 'printf %s "$GIVEN"'`: "by the caller",
	} {
		if got, err := command.Run(t.Context(), "GIVEN=by the caller"); err != nil || string(got) != want {
			t.Errorf("%s printed %q, %v; want %q", command, got, err, want)
		}
	}
}

func TestSecretCommandRefusals(t *testing.T) {
	t.Parallel()
	for command, want := range map[SecretCommand]string{
		" ":                     "expected a program",
		`cat 'open`:             "expected a program",
		`["cat", 1]`:            "expected a program",
		"echo YQ== | base64 -d": "no shell",
		"echo $PASSPHRASE":      "no shell",
		"./no-such-program":     "cannot start",
		"yes":                   "more than 8192 bytes",
		`sh -c 'echo $$'`:       "different secrets",
	} {
		if got, err := command.Run(t.Context()); got != nil || !errors.As(err, new(*UsageError)) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s printed %q, %v; want a usage error with %q", command, got, err, want)
		}
	}
}

func TestSecretCommandThatHangsIsEnded(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, err := SecretCommand("sleep 3600").Run(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatal(err)
	}
}
