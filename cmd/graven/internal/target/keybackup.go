package target

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/internal/copy/archive"
	"graven/internal/copy/keybackup"
	"graven/internal/format/notice"
)

// KeyPlace opens the key backup that a flag or an argument names. It makes no request.
func KeyPlace(flag, text string) (keybackup.Place, error) {
	place, err := keybackup.Open(text, os.Getenv)
	if err != nil {
		return nil, cli.Usage("%s: %w", flag, err)
	}
	if archive.IsURL(text) {
		return place, nil
	}
	return place, cmp.Or(RefuseRemote(flag, text), cli.WantDirectory(flag, text))
}

var (
	hostPrefix = regexp.MustCompile(`^([^/\\:]{2,}|\[[^/]+\]):`) // one letter is a drive
	timeOfDay  = regexp.MustCompile(`^[^:]*[^.\d]\d\d:\d\d`)
)

// RefuseRemote refuses a directory that is written as scp and rsync write one on another machine.
func RefuseRemote(what, dir string) error {
	if !hostPrefix.MatchString(dir) || timeOfDay.MatchString(dir) {
		return nil
	}
	return cli.WithHint(cli.Usage("%s %s looks like a place on another machine, but would be a folder on this one", what, cli.OneLine(dir)),
		"Mount that machine's disk, and name the folder there. For a local folder with this name, write "+cli.Quote("./"+cli.OneLine(dir)))
}

// KeyPlaceToWrite is [KeyPlace], and refuses a directory in a store or in a backup of the ledger.
func KeyPlaceToWrite(flag, text string) (keybackup.Place, error) {
	place, err := KeyPlace(flag, text)
	if err != nil || archive.IsURL(text) {
		return place, err
	}
	return place, OutsideLedgers(flag, text)
}

// OutsideLedgers is [cli.Outside] for a separate backup of keys.
func OutsideLedgers(flag, dir string) error {
	err := cli.Outside(flag, dir)
	for _, backup := range []string{dir, filepath.Dir(filepath.Clean(dir))} {
		if err != nil && cli.IsBackup(backup) {
			return cli.WithHint(err, "To keep the keys in that backup, use: ", notice.Run("graven backup %s --recovery-key PUBLIC_KEY_FILE", cli.Quote(cli.OneLine(backup))))
		}
	}
	return err
}

// RecoveryKeyText reads one file of --recovery-key.
func RecoveryKeyText(ctx context.Context, file string) ([]byte, error) {
	if file == "" {
		return nil, cli.Usage("--recovery-key is empty; expected a file")
	}
	if upper := strings.ToUpper(file); strings.Contains(upper, "AGE-SECRET-KEY-") || strings.HasPrefix(upper, "AGE1") && len(file) >= 62 {
		return nil, cli.Usage("--recovery-key takes the name of a file, not the key itself")
	}
	return cli.ReadText(ctx, file, keybackup.MaxKeyFile)
}

// readRecoveryKeys checks each file of --recovery-key with parse, and then parses them together.
func readRecoveryKeys[T any](ctx context.Context, files []string, parse func([]byte) (T, error)) (keys T, err error) {
	var all []byte
	for _, file := range files {
		text, err := RecoveryKeyText(ctx, file)
		if err != nil {
			return keys, err
		}
		if _, err := parse(text); err != nil {
			return keys, cli.Usage("--recovery-key %s: %w", file, err)
		}
		all = append(append(all, text...), '\n')
	}
	if keys, err = parse(all); err != nil {
		return keys, cli.Usage("--recovery-key: %w", err)
	}
	return keys, nil
}

// RecoveryRecipients reads files of public recovery keys.
func RecoveryRecipients(ctx context.Context, files []string) (keybackup.Recipients, error) {
	return readRecoveryKeys(ctx, files, keybackup.ParseRecipients)
}

// RecoveryIdentities reads files of private recovery keys.
func RecoveryIdentities(ctx context.Context, files ...string) (keybackup.Identities, error) {
	return readRecoveryKeys(ctx, files, keybackup.ParseIdentities)
}

// NoteNewKeys follows a change of signing keys. With JSON output only "graven status" says so.
func NoteNewKeys(a *cli.App) {
	if a.Conf.Output == "text" {
		a.Talk("Earlier backups of the signing keys are now outdated. A server with --key-backup saves the new keys by itself, and a signer needs its own backup. "+
			"Otherwise back up now. Until then, this shows a warning and the command: %s", notice.Run("graven status"))
	}
}
