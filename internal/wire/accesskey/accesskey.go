// Package accesskey makes the access keys of S3 clients.
//
// A server needs the secret itself to verify a request, but a vault's log is no place for secrets. So a
// grant names only the access key id, and the secret is an HMAC of that id under a server key. The id
// says which of two server keys that is:
//
//   - The store key is random, and kept in the file [FileName] of a store. Commands on the store can use
//     it while no server runs.
//   - The token key is derived from the server's own token, which all nodes of a cluster have.
//
// The id also has a [Tag] of the store's name, by which a gateway finds the tenant.
//
// # Invariants
//
//   - [Keys.Issue] chooses the id itself. Otherwise the admin of one vault could ask for the secret of
//     a key that another vault has granted.
//   - A store key is durable before a secret is derived from it.
package accesskey

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"sync"
)

// An id is one of the two prefixes, a tag, and random characters.
const (
	storePrefix  = "GVS"
	tokenPrefix  = "GVT"
	tagLength    = 7
	randomLength = 14
	idLength     = len(storePrefix) + tagLength + randomLength
	alphabet     = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"
	ownSuffix    = "ADMINOFATENANT" // in place of the random characters

	secretBytes = 30   // 40 characters in base64, like the secrets of AWS
	tokenRounds = 4096 // slow down the holder of a secret who guesses the token
)

var (
	// ErrUnknown means that this server cannot have issued an id.
	ErrUnknown = errors.New("unknown access key id")
	// ErrNoServerKey means that there is no key that would outlast this run of the server.
	ErrNoServerKey = errors.New("this server has no lasting key for S3 secrets; start it with --token-file")
)

// Valid reports whether id has the form of an access key id.
func Valid(id string) bool {
	return len(id) == idLength && strings.Trim(id, alphabet) == "" && (strings.HasPrefix(id, storePrefix) || strings.HasPrefix(id, tokenPrefix))
}

// Tag returns the characters that all ids of a store have, given the name of its directory.
func Tag(name string) string {
	sum := sha256.Sum256([]byte("graven s3 store v1\n" + name))
	return base32.StdEncoding.EncodeToString(sum[:5])[:tagLength]
}

// OwnID returns the id of the key that may do everything in a tenant. No vault grants it, and its secret is derived from
// the token of the tenant's worker.
func OwnID(tenant string) string { return tokenPrefix + Tag(tenant) + ownSuffix }

// IsOwn reports whether id is the [OwnID] of this store.
func (k *Keys) IsOwn(id string) bool {
	return strings.HasSuffix(id, ownSuffix) && id == OwnID(k.name())
}

// TagOf returns the tag in an id, or "" if the id is not valid.
func TagOf(id string) string {
	if !Valid(id) {
		return ""
	}
	return id[len(storePrefix):][:tagLength]
}

// Keys are the server keys of one store. Set the fields before the first call. The methods are safe for
// concurrent use.
type Keys struct {
	// Store is the store's directory. If it is empty, there is no store key.
	Store string
	// Create lets Issue create the store key. The caller must hold the store's lock.
	Create bool
	// Token is the server's own token. Leave it empty if the next run will have another.
	Token string
	// Shared makes Issue use the token key, because other nodes must derive the same secret.
	Shared bool

	mu                 sync.Mutex // guards the keys, which are nil until they are first needed
	storeKey, tokenKey []byte
}

// Issue returns a new access key. It allows nothing until a vault grants something to the id.
func (k *Keys) Issue() (id, secret string, err error) { return k.IssueFrom(rand.Text()) }

// IssueFrom is [Keys.Issue] for a request that is sent several times: equal seeds give the same key. The seed must be
// random, and as secret as the key.
func (k *Keys) IssueFrom(seed string) (id, secret string, err error) {
	prefix := tokenPrefix
	if !k.Shared {
		if _, err := k.fromStore(k.Create); err == nil {
			prefix = storePrefix
		} else if k.Create || !errors.Is(err, fs.ErrNotExist) {
			return "", "", err
		}
	}
	if prefix == tokenPrefix && k.Token == "" {
		return "", "", ErrNoServerKey
	}
	sum := sha256.Sum256([]byte("graven s3 id v1\n" + seed))
	id = prefix + Tag(k.name()) + base32.StdEncoding.EncodeToString(sum[:])[:randomLength]
	secret, err = k.Secret(id)
	return id, secret, err
}

// name returns the name of the store's directory, which for a tenant is the tenant's name.
func (k *Keys) name() string {
	dir, _ := filepath.Abs(k.Store) // a store that is open has a path
	if real, err := filepath.EvalSymlinks(dir); err == nil {
		dir = real
	}
	return filepath.Base(dir)
}

// Secret returns the secret of an id, whether or not it was ever issued. Use it only to verify a request.
func (k *Keys) Secret(id string) (string, error) {
	var key []byte
	var err error
	switch {
	case !Valid(id):
		err = fmt.Errorf("%w: it is not one that graven grant --s3 prints", ErrUnknown)
	case strings.HasPrefix(id, tokenPrefix):
		key, err = k.fromToken()
	default:
		if key, err = k.fromStore(false); errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%w: it requires the file %s of the store that issued it", ErrUnknown, FileName)
		}
	}
	if err != nil {
		return "", err
	}
	m := hmac.New(sha256.New, key)
	m.Write([]byte("graven s3 secret v1\n" + id))
	return base64.RawURLEncoding.EncodeToString(m.Sum(nil)[:secretBytes]), nil
}

func (k *Keys) fromToken() (_ []byte, err error) {
	if k.Token == "" {
		return nil, fmt.Errorf("%w: it requires a server that was started with --token-file", ErrUnknown)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.tokenKey == nil {
		k.tokenKey, err = pbkdf2.Key(sha256.New, k.Token, []byte("graven s3 token key v1"), tokenRounds, sha256.Size)
	}
	return k.tokenKey, err
}

// fromStore returns the store key. The error is [fs.ErrNotExist] if there is none.
func (k *Keys) fromStore(create bool) (_ []byte, err error) {
	if k.Store == "" {
		return nil, fs.ErrNotExist
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.storeKey == nil {
		if k.storeKey, err = readKey(k.Store); create && errors.Is(err, fs.ErrNotExist) {
			k.storeKey, err = createKey(k.Store)
		}
	}
	return k.storeKey, err
}
