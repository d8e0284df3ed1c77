package cli

import (
	"io/fs"

	"graven/internal/format/errreason"
	"graven/internal/format/proof"
	"graven/internal/server/signer/device"
	"graven/internal/util/private"
)

// useReference signs with the key that the file of --sign refers to. A reference sends the content of a file to an
// address, so a store or a backup that came from someone else must not be able to supply one.
func (a *App) useReference(text []byte, info fs.FileInfo) error {
	name := a.Conf.Sign
	if name == a.Conf.signOfStore {
		return Usage("settings file %s: a settings file inside a store cannot name the key reference %s; remove the setting, and pass --sign", a.Conf.File, name)
	}
	if err := Outside("the key reference", name); err != nil {
		return err
	}
	if private.Exposed(name, info) != 0 {
		return &UsageError{errreason.ExposedFile.Errorf("others have access to the key reference %s; check its content, and restrict it with chmod 600", name)}
	}
	ref, err := device.ParseReference(text)
	if err != nil {
		return Usage("%s: %w", name, err)
	}
	key, err := ref.Open()
	if err != nil {
		return Usage("%s: %w", name, err)
	}
	a.Signer, err = proof.NewMessageSignerFrom(ref.VKey.Name(), key)
	return err
}
