package s3

import (
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"strconv"

	"graven/internal/engine/vault"
)

// A version id is the number of a record. A log that has lost records uses their numbers again under its new origin, so
// from there on an id also has a hash of the origin. Unlike the epoch, that differs between two restores of one backup.

var versionSyntax = regexp.MustCompile(`^(0|[1-9][0-9]*)(-[0-9a-f]{8})?$`)

// versionID returns the id of the version that record seq of a vault wrote.
func versionID(v *vault.Vault, seq uint64) string {
	id, view := strconv.FormatUint(seq, 10), v.View()
	left := view.Authority().Predecessors()
	if len(left) == 0 || seq < left[0].Size {
		return id
	}
	origin := view.Head().Origin
	for i := len(left) - 1; seq < left[i].Size; i-- {
		origin = left[i].Origin
	}
	hash := sha256.Sum256([]byte(origin))
	return id + "-" + hex.EncodeToString(hash[:4])
}

// versionID is [versionID] in the request's bucket, which it has opened.
func (q *request) versionID(seq uint64) string {
	return versionID(q.caller.(*existing).checked[q.bucket], seq)
}

// parseVersion returns the record of a version id. It returns 0, which names no version, for the id of a lost record.
// Versioning was always on, so that is also what "null" gives.
func parseVersion(v *vault.Vault, id string) (uint64, error) {
	if id == "null" {
		return 0, nil
	}
	if parts := versionSyntax.FindStringSubmatch(id); parts != nil {
		if seq, err := strconv.ParseUint(parts[1], 10, 63); err == nil && versionID(v, seq) == id {
			return seq, nil
		} else if err == nil {
			return 0, nil
		}
	}
	return 0, invalidArgument("Invalid version id specified: %.40q", id)
}
