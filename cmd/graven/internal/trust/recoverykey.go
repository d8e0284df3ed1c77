package trust

import (
	"errors"
	"fmt"
	"io"
	"os"

	"filippo.io/age"

	"graven/cmd/graven/internal/cli"
	"graven/internal/util/private"
)

// generateRecoveryKey writes a private key in the format of age-keygen, and prints its public key.
func generateRecoveryKey(a *cli.App, out string) error {
	if out == "" || out == "-" {
		return cli.Usage("--out FILE is missing: name the file to write the private recovery key to")
	}
	key, err := age.GenerateX25519Identity()
	if err != nil {
		return err
	}
	f, err := private.Create(private.Paths{}, out)
	if errors.Is(err, os.ErrExist) { // the shell has just emptied the file that was to take the public key
		return cli.WithHint(err, "That file was not changed. "+a.EmptiedOutput()+"If it holds a recovery key, this prints its public key again: grep -o 'age1.*' "+cli.Quote(cli.OneLine(out)))
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, "# public key: %v\n%v\n", key.Recipient(), key)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(out))
	}
	return a.Print(map[string]string{"publicKey": key.Recipient().String(), "file": out}, func(w io.Writer) {
		a.Talk("Keep %s safe, away from the store and its backups. Without it, the keys in a backup cannot be restored.", cli.OneLine(out))
		fmt.Fprintln(w, key.Recipient())
	})
}
