package immudb

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"graven/internal/format/record"
)

// ownFolder has, under the prefix, the keys that are not the source's own.
const ownFolder = ".immudb/"

// layout is a prefix. Its methods say under which key of the vault something is stored.
type layout string

func (l layout) cursor() []byte { return []byte(string(l) + ownFolder + "cursor") }

// own returns the key for a name in one of the import's folders. A name that is too long is replaced by its hash.
func (l layout) own(folder, name string) []byte {
	key := string(l) + ownFolder + folder
	if len(key)+1+len(name) > record.MaxKey {
		return fmt.Appendf(nil, "%s-sha256/%x", key, sha256.Sum256([]byte(name)))
	}
	return []byte(key + "/" + name)
}

// key returns the key for an entry of immudb's key space, and why it differs from the source's, if it does.
func (l layout) key(e *entry) ([]byte, Outcome) {
	switch name := string(e.Key[1:]); {
	case e.Metadata.Unindexed:
		return l.own("unindexed", name), Unindexed
	case name == "" || strings.HasPrefix(name, ownFolder) || len(l)+len(name) > record.MaxKey:
		return l.own("keys", name), Moved
	default:
		return []byte(string(l) + name), ""
	}
}
