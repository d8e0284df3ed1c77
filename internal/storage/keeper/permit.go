package keeper

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"

	"graven/internal/storage/fsx"
	"graven/internal/util/lazy"
)

// A keeper evicts a sealed block only with a permit. The supervisor issues one when it has itself seen the block in the
// tenant's archive. Both have a key that the worker lacks (docs/decisions/0065).

// Permit returns the permit to evict the block with a hash, which is in hexadecimal.
func Permit(key []byte, hash string) string {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(hash))
	return hex.EncodeToString(mac.Sum(nil))
}

// sealedBlock matches the name of a sealed block in a store's folder. Its groups are the vault's folder and the hash.
var sealedBlock = lazy.Regexp(`^((?:vaults|aside)/[^./][^/]*)/blocks/sealed/[0-9a-f]{2}/([0-9a-f]{64})\.blk$`)

// stubRules are what an eviction needs besides the permit. No stub may go before a disposal, because the supervisor protects
// the archive's copy of every block that has one.
var stubRules = fsx.Rules{
	{Pattern: "blocks/evicted/*.stub", Verbs: fsx.Replace},
	{Pattern: "blocks/evicted/reserve", Verbs: fsx.Append | fsx.Discard},
	{Pattern: "blocks/open/evicted-blocks-need-a-newer-graven", Verbs: fsx.Append},
}
