package graven

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"graven/internal/fsx"
	"graven/textfile"
)

// ErrPassphrase: the file of a signing key is encrypted, and no passphrase was given for it, or
// another one. It is [ErrReadOnly] too: reading, verifying and backups go on.
var ErrPassphrase = fmt.Errorf("%w: a signing key is locked", ErrReadOnly)

// sealedKey begins the file of a signing key that is encrypted. It is a file of age, armored,
// so that the age command opens it too.
const sealedKey = "-----BEGIN AGE ENCRYPTED FILE-----"

func isSealed(file []byte) bool { return bytes.HasPrefix(file, []byte(sealedKey)) }

// ReadKey returns the signing key in a file, which OpenKey decrypts if that is needed. The name is
// for errors, such as [ErrPassphrase].
func (o *Options) ReadKey(name string, file []byte) (skey string, err error) {
	if file = keyFileText(file); isSealed(file) {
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
			return nil, fmt.Errorf("%w: other users can read %s; restrict it with chmod 600 and consider the key exposed", ErrInvalid, e.Name)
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

// RewriteKeys writes the files of a vault's signing keys again: encrypted by Options.SealKey, or
// plain if that is nil. It returns their names. A crash leaves each as it was or as it is to be.
// What a disk keeps of a file that was replaced, nobody knows: a key that was ever plain there may
// still be found.
func (s *Store) RewriteKeys(ctx context.Context, name string) (files []string, err error) {
	if s.opts.ReadOnly {
		return nil, fmt.Errorf("store: %w", ErrReadOnly)
	}
	end, err := s.claim(name)
	if err != nil {
		return nil, err
	}
	defer end()
	if err := s.checkVault(ctx, name); err != nil {
		return nil, err
	}
	dir := s.vaultDir(name)
	sealed := map[string][]byte{}
	for _, file := range []string{logKey, cosignerKey, nextLogKey, nextCosignerKey} { // all are read before one is written
		b, err := dir.ReadFile(file, 8192)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		text, err := s.opts.ReadKey(file, b)
		if err != nil {
			return nil, ofVault(name, err)
		}
		if file == logKey || file == cosignerKey { // the others are nobody's yet; a crash may have left some that are, and are not announced
			if _, err := ownSigningKeys(dir, AdoptOptions{Keys: []string{text}, KeysFrom: []string{file}}, keysSoFar(dir)...); err != nil {
				return nil, ofVault(name, err)
			}
		}
		if sealed[file], err = s.opts.KeyFile(text); err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("vault %q: %w: %s", name, ErrReadOnly, noSigner)
	}
	for _, file := range files {
		if err := dir.Replace(file, sealed[file]); err != nil {
			return nil, err
		}
	}
	return files, nil
}
