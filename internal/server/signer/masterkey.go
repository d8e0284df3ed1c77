//go:build !wasip1

package signer

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/local"
	"graven/internal/storage/fsx"
)

// masterFile holds the secret from which the signer derives the master keys of keyrings. It is optional.
const masterFile = "master.key"

// loadMaster reads the secret, which may be encrypted like a signing key.
func (s *Signer) loadMaster(dir fsx.Dir, o base.Options) error {
	info, err := dir.Stat(masterFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if !info.Private {
		return errreason.ExposedFile.Errorf("%w: other users can read %s; restrict it with chmod 600 and consider it exposed", base.ErrInvalid, masterFile)
	}
	file, err := dir.ReadFile(masterFile, 8192)
	if err != nil {
		return err
	}
	secret, err := local.ParseMasterKey(file)
	if err != nil {
		text, err := o.ReadKey(masterFile, file)
		if err != nil {
			return err
		}
		if secret, err = local.ParseMasterKey([]byte(text)); err != nil {
			return fmt.Errorf("%w: %s: %w", base.ErrInvalid, masterFile, err)
		}
	}
	s.master = secret[:]
	return nil
}

// masterKey answers a request for the master key of one vault. The signer must have a secret.
func (s *Signer) masterKey(body []byte) ([]byte, error) {
	text := strings.TrimSuffix(string(body), "\n")
	if id, err := hex.DecodeString(text); err != nil || len(id) != len(record.VaultID{}) || hex.EncodeToString(id) != text {
		return nil, &malformedError{errors.New("expected a vault's id in lower-case hex")}
	}
	mac := hmac.New(sha256.New, s.master)
	mac.Write([]byte("graven-master-key 1 " + text))
	return mac.Sum(nil), nil
}

// MasterKey returns the signer's master key for a vault's keyring. Use it as [base.Options.MasterKey]. If the signer
// has none, the error matches [retention.ErrNoKey].
func (c *Client) MasterKey(vault record.VaultID) ([32]byte, error) {
	return c.masterKey(context.Background(), vault)
}

// LacksMasterKey reports whether the signer has answered that it supplies no master keys, as older signers do too.
// It is false if the signer cannot be reached before ctx ends.
func (c *Client) LacksMasterKey(ctx context.Context) bool {
	_, err := c.masterKey(ctx, record.VaultID{})
	return errors.Is(err, retention.ErrNoKey)
}

func (c *Client) masterKey(ctx context.Context, vault record.VaultID) (key [32]byte, err error) {
	status, answer, err := c.askWithin(ctx, http.MethodPost, "/master-key", []byte(vault.String()+"\n"))
	if status == http.StatusNotFound {
		return key, fmt.Errorf("%w: the signer at %s supplies no master key; put the file %s into its directory and restart it", retention.ErrNoKey, c.socket, masterFile)
	}
	if err != nil {
		return key, err
	}
	b, err := base64.StdEncoding.DecodeString(answer)
	if err != nil || len(b) != len(key) {
		return key, fmt.Errorf("%w: %s: its response is not a master key", base.ErrNoSigner, c.socket)
	}
	return [32]byte(b), nil
}
