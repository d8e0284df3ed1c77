package keybackup

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"filippo.io/age"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/util/textfile"
)

// MaxKeyFile bounds a file of recovery keys, in bytes.
const MaxKeyFile = 64 << 10

// ErrWrongKey means that a backup is not encrypted to any of the given recovery keys.
var ErrWrongKey = fmt.Errorf("%w: it is encrypted to another recovery key", base.ErrInvalid)

// Recipients are public recovery keys. The private key of any one of them decrypts a backup.
type Recipients struct {
	keys []age.Recipient
	ids  string // their fingerprints, sorted and joined with commas

	oneVault  bool // see [Recipients.ForOneVault]
	replacing bool // see [Recipients.Replacing]
	ofStore   bool // they are the ones that the store knows
}

// Identities are private recovery keys.
type Identities []age.Identity

func fingerprint(recipient any) string { return record.IDOf(fmt.Append(nil, recipient)).Hex()[:16] }

// keyLines returns the lines of a key file that are no comments. Errors never quote them, because they may be secret.
func keyLines(file []byte) (lines []string, err error) {
	text, err := textfile.Read(bytes.NewReader(file), MaxKeyFile)
	if err != nil {
		return nil, fmt.Errorf("%w: it is not a recovery key: %w", base.ErrInvalid, err)
	}
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			lines = append(lines, strings.TrimPrefix(line, "Public key: ")) // as age-keygen prints it
		}
	}
	return lines, nil
}

// ParseRecipients reads a file with one public key of age on each line. It refuses a private key.
func ParseRecipients(file []byte) (r Recipients, err error) {
	lines, err := keyLines(file)
	if err != nil {
		return r, err
	}
	text := strings.Join(slices.Compact(slices.Sorted(slices.Values(lines))), "\n")
	if strings.Contains(strings.ToUpper(text), "AGE-SECRET-KEY-") {
		return r, fmt.Errorf("%w: it holds a private recovery key, which must stay off this machine; give a file with only the public key, which begins with age1", base.ErrInvalid)
	}
	if r.keys, err = age.ParseRecipients(strings.NewReader(text)); err != nil {
		return r, fmt.Errorf("%w: expected one public recovery key on each line, as graven keygen --type recovery prints it", base.ErrInvalid)
	}
	var ids []string
	for _, key := range r.keys {
		ids = append(ids, fingerprint(key))
	}
	slices.Sort(ids)
	r.ids = strings.Join(ids, ",")
	if _, err := r.seal(nil); err != nil { // age does not mix post-quantum keys with others
		return r, fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	return r, nil
}

// ParseIdentities reads a file with one private key of age on each line.
func ParseIdentities(file []byte) (Identities, error) {
	lines, err := keyLines(file)
	if err != nil {
		return nil, err
	}
	ids, err := age.ParseIdentities(strings.NewReader(strings.Join(lines, "\n")))
	if err == nil {
		return ids, nil
	}
	if _, err := ParseRecipients(file); err == nil {
		return nil, fmt.Errorf("%w: it holds a public recovery key; a restore requires the private key, which graven keygen wrote to --out", base.ErrInvalid)
	}
	return nil, fmt.Errorf("%w: expected a private recovery key, which begins with AGE-SECRET-KEY-; decrypt an encrypted file with age -d first", base.ErrInvalid)
}

// seal returns the line that holds a secret.
func (r Recipients) seal(secret []byte) (string, error) {
	var file bytes.Buffer
	w, err := age.Encrypt(&file, r.keys...)
	if err != nil {
		return "", err
	}
	_, err = w.Write(secret)
	err = errors.Join(err, w.Close())
	return "age " + r.ids + " " + base64.StdEncoding.EncodeToString(file.Bytes()), err
}

// sealed reports whether a line is encrypted to exactly these keys.
func (r Recipients) sealed(line string) bool { return strings.HasPrefix(line, "age "+r.ids+" ") }

// open undoes [Recipients.seal].
func (ids Identities) open(line string) (secret []byte, err error) {
	r, err := age.Decrypt(base64.NewDecoder(base64.StdEncoding, strings.NewReader(line[strings.LastIndexByte(line, ' ')+1:])), ids...)
	if errors.As(err, new(*age.NoIdentityMatchError)) {
		return nil, ErrWrongKey
	}
	if err == nil {
		secret, err = io.ReadAll(r)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: it cannot be decrypted", base.ErrDamaged)
	}
	return secret, nil
}

// among reports whether one of the keys is in a list of fingerprints.
func (ids Identities) among(list string) bool {
	return slices.ContainsFunc(ids, func(id age.Identity) bool {
		public := publicHalf(id)
		return public != "" && strings.Contains(list, fingerprint(public))
	})
}
