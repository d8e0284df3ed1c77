package base

import (
	"bytes"
	"fmt"
	"strings"

	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/storage/fsx"
	"graven/internal/util/textfile"
)

// ErrPassphrase: the file of a signing key is encrypted, and no passphrase was given for it, or
// another one. It is [ErrReadOnly] too: reading, verifying and backups go on.
var ErrPassphrase = fmt.Errorf("%w: a signing key is locked", ErrReadOnly)

// SealedKey begins the file of a signing key that is encrypted. It is a file of age, armored,
// so that the age command opens it too.
const SealedKey = "-----BEGIN AGE ENCRYPTED FILE-----"

func IsSealed(file []byte) bool { return bytes.HasPrefix(file, []byte(SealedKey)) }

// ReadKey returns the signing key in a file, which OpenKey decrypts if that is needed. The name is
// for errors, such as [ErrPassphrase].
func (o *Options) ReadKey(name string, file []byte) (skey string, err error) {
	if file = keyFileText(file); IsSealed(file) {
		if o.OpenKey == nil {
			return "", fmt.Errorf("%w: %s is encrypted, and no passphrase was given", ErrPassphrase, name)
		}
		if file, err = o.OpenKey(name, file); err != nil {
			return "", fmt.Errorf("%w: %s: %w", ErrPassphrase, name, err)
		}
		file = keyFileText(file)
	}
	return strings.TrimSuffix(string(file), "\n"), nil
}

// keyFileText undoes what an editor or a password manager may have done to a key file, such as
// CRLF line endings. Bytes that are not text are returned as they are, for the parser to refuse.
func keyFileText(file []byte) []byte {
	if text, err := textfile.Read(bytes.NewReader(file), 16<<10); err == nil {
		return text
	}
	return file
}

// ReadKeys returns the signing keys in a folder, by the names of their files, which end with .skey.
// One that others than its owner can read is an error.
func (o *Options) ReadKeys(dir fsx.Dir) (map[string]string, error) {
	entries, err := dir.ReadDir(".")
	if err != nil {
		return nil, err
	}
	skeys := map[string]string{}
	for _, e := range entries {
		if !strings.HasSuffix(e.Name, ".skey") {
			continue
		}
		if info, err := dir.Stat(e.Name); err != nil {
			return nil, err
		} else if !info.Private {
			return nil, errreason.ExposedFile.Errorf("%w: %w", ErrInvalid, notice.KeyNotUsed.Sprintf("other users can read %s; restrict it with chmod 600 and consider the key exposed", e.Name))
		}
		file, err := dir.ReadFile(e.Name, 8192)
		if err != nil {
			return nil, err
		}
		if skeys[e.Name], err = o.ReadKey(e.Name, file); err != nil {
			return nil, err
		}
	}
	return skeys, nil
}

// KeyFile returns the file for a signing key, which SealKey encrypts if it is set; nothing for none.
func (o *Options) KeyFile(skey string) ([]byte, error) {
	switch {
	case skey == "":
		return nil, nil
	case o.SealKey == nil:
		return []byte(skey + "\n"), nil
	}
	return o.SealKey([]byte(skey + "\n"))
}
