package retention

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// ObjectLockMatter is the matter of the legal holds that S3 clients place on single versions.
const ObjectLockMatter = "s3"

// maxVersionKey is the longest key, in bytes, that the scope of a version spells out.
const maxVersionKey = 800

// VersionScope returns the scope of version n of a key, counted from 1. Its value is KEY@N. A key that is too long for
// a scope, or is not UTF-8, gives HASH#N instead, with the key's SHA-256 in hex.
func VersionScope(key []byte, n uint64) Scope {
	if len(key) > maxVersionKey || !utf8.Valid(key) {
		return Scope{OfVersion, fmt.Sprintf("%x#%d", sha256.Sum256(key), n)}
	}
	return Scope{OfVersion, string(key) + "@" + strconv.FormatUint(n, 10)}
}

var versionText = regexp.MustCompile(`(?s)^(.+@|[0-9a-f]{64}#)[1-9][0-9]{0,15}$`)

// VersionKey returns the key of which the scope selects one version. It reports false for other kinds of scope, and if
// the scope has only the key's hash.
func (s Scope) VersionKey() (key string, ok bool) {
	key, ok = strings.CutSuffix(strings.TrimRight(s.Value, "0123456789"), "@")
	return key, ok && s.Kind == OfVersion
}

func (s Scope) checkVersion() error {
	if key, _ := s.VersionKey(); !versionText.MatchString(s.Value) || len(key) > maxVersionKey {
		return fmt.Errorf("the version %.40q must be KEY@N with a key of at most %d bytes, or HASH#N", s.Value, maxVersionKey)
	}
	return nil
}

// Lock keeps one version of a key until a time. It is the retention setting of S3 Object Lock. The zero value is no lock.
type Lock struct {
	Mode  Mode
	Until time.Time
}

// Check returns an error unless the lock has a mode and a time.
func (l Lock) Check() error {
	if l.Mode != Compliance && l.Mode != Governance || l.Until.IsZero() {
		return fmt.Errorf("a lock must have a time and the mode %s or %s", Compliance, Governance)
	}
	return nil
}

// Weakens reports whether l protects less than an earlier lock.
func (l Lock) Weakens(earlier Lock) bool {
	return l.Until.Before(earlier.Until) || earlier.Mode == Compliance && l.Mode != Compliance
}
