package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf8"

	"graven/internal/engine/base"
	"graven/internal/format/backupwire"
	"graven/internal/format/record/retention"
	"graven/internal/util/location"
)

// Errors of a [Bucket].
var (
	// ErrUnavailable means that the bucket cannot be reached now.
	ErrUnavailable = base.ErrUnavailable
	// ErrNoObject means that the bucket has answered, and has no such object or version.
	ErrNoObject = backupwire.ErrNoObject
	// ErrExists means that a key has an object, although [PutOptions.IfNew] was set.
	ErrExists = errors.New("the object exists")
)

// Object names one version of a key. An empty version is the current one, and the only one in a bucket without versioning.
type Object struct {
	Key     string `json:"key"`
	Version string `json:"version,omitempty"`
}

// Listed is a version in a listing.
type Listed struct {
	Object
	Size    int64
	Written time.Time // by the bucket's clock
	Current bool      // no later version or delete marker hides it
}

// Lock is the Object Lock of a version. The zero value is none.
type Lock struct {
	Mode  retention.Mode `json:"mode,omitempty"`
	Until time.Time      `json:"until,omitzero"`
	Hold  bool           `json:"hold,omitempty"`

	// These say what [Bucket.Lock] was not permitted to read. An index never has them.
	DateUnread bool `json:"date_unread,omitempty"`
	HoldUnread bool `json:"hold_unread,omitempty"`
}

// Unread returns nil if all of the lock of an object is known. Otherwise the error is [base.ErrDenied].
func (l Lock) Unread(o Object) error {
	var rights []string
	if l.DateUnread {
		rights = append(rights, "s3:GetObjectRetention")
	}
	if l.HoldUnread {
		rights = append(rights, "s3:GetObjectLegalHold")
	}
	if len(rights) == 0 {
		return nil
	}
	return fmt.Errorf("%w: reading the lock of %s requires %s", base.ErrDenied, o.Key, strings.Join(rights, " and "))
}

// Locking is how a bucket is set up for Object Lock.
type Locking struct {
	Enabled bool
	Unread  bool // the permission to read the settings is missing, so Enabled is a guess
	// The default retention, if Mode is set. An upload with a lock of its own does not get it.
	Mode        retention.Mode
	Years, Days int
}

// Default returns the lock that an upload gets at a time if it asks for none.
func (l Locking) Default(at time.Time) Lock {
	if l.Mode == "" {
		return Lock{}
	}
	return Lock{Mode: l.Mode, Until: at.UTC().AddDate(l.Years, 0, l.Days)}
}

// PutOptions describe a new object.
type PutOptions struct {
	Size  int64
	Lock  Lock
	IfNew bool // fail with [ErrExists] if the key has a current version
}

// Objects is the part of a [Bucket] that a restore needs.
type Objects interface {
	// Get reads length bytes from an offset, or all the rest if length is negative. It also returns the version.
	Get(ctx context.Context, o Object, offset, length int64) (io.ReadCloser, Object, error)
	// List yields the versions under a prefix without delete markers, for each key from the newest to the oldest.
	List(ctx context.Context, prefix string) iter.Seq2[Listed, error]
	// Folders returns the names that follow a prefix, up to the next slash. Hidden objects count too.
	Folders(ctx context.Context, prefix string) ([]string, error)
}

// Bucket is an object store. Nothing that it returns is trusted. Its methods are safe for concurrent use. An outage
// is [ErrUnavailable], also while a body is read, and a lack of permission is [base.ErrDenied].
type Bucket interface {
	Objects
	// Put reads body to its end, and stores a new version. If reading fails, it stores nothing and returns that error.
	Put(ctx context.Context, key string, body io.Reader, o PutOptions) (Object, error)
	// Delete removes a version for good. It never overrides a lock.
	Delete(ctx context.Context, o Object) error

	// Locking returns the bucket's settings for Object Lock.
	Locking(ctx context.Context) (Locking, error)
	// Lock returns the lock that a version has now. See [Lock.Unread] before you take any part of it for absent.
	Lock(ctx context.Context, o Object) (Lock, error)
	// Retain sets the mode and date of a lock. Replacing a lock in governance mode with one in compliance mode requires
	// override.
	Retain(ctx context.Context, o Object, l Lock, override bool) error
	// Hold places or releases the legal hold.
	Hold(ctx context.Context, o Object, on bool) error
}

// Place is where an archive is.
type Place struct {
	Bucket string
	Prefix string // empty, or it ends with a slash
}

const scheme = "s3://"

// IsURL reports whether an argument is meant as a place, and not as a path. That includes a misspelling such as
// s3:bucket, which must not become a local folder, unless that folder already exists.
func IsURL(text string) bool { return location.KindOf(text) == location.Bucket }

func hasScheme(text string) bool { return strings.HasPrefix(strings.ToLower(text), scheme) }

var bucketName = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9._-]{2,254}$`)
})

// maxPrefix leaves space for the longest names of an archive in a key of 1,024 bytes.
const maxPrefix = 640

// ParsePlace reads s3://BUCKET or s3://BUCKET/PREFIX. As in other S3 tools, the prefix is not percent-encoded. The error
// is [base.ErrInvalid].
func ParsePlace(text string) (Place, error) {
	if !hasScheme(text) { // it is not quoted, because it may have a password
		return Place{}, fmt.Errorf("%w: expected s3://BUCKET/PREFIX", base.ErrInvalid)
	}
	bucket, prefix, _ := strings.Cut(text[len(scheme):], "/")
	if !bucketName().MatchString(bucket) { // it is not quoted, because it may have a password
		return Place{}, fmt.Errorf("%w: expected s3://BUCKET/PREFIX with a bucket name of at least 3 letters, digits, dots and hyphens; "+
			"the server's address belongs in AWS_ENDPOINT_URL", base.ErrInvalid)
	}
	if prefix == "" {
		return Place{Bucket: bucket}, nil
	}
	prefix = strings.TrimSuffix(prefix, "/")
	if len(prefix) > maxPrefix || !utf8.ValidString(prefix) || strings.ContainsFunc(prefix, unicode.IsControl) ||
		slices.ContainsFunc(strings.Split(prefix, "/"), func(part string) bool { return part == "" || part == "." || part == ".." }) {
		return Place{}, fmt.Errorf(`%w: the prefix %.200q must be at most %d bytes of text, without "//" and without "." or ".." as a folder`, base.ErrInvalid, prefix, maxPrefix)
	}
	return Place{bucket, prefix + "/"}, nil
}

func (p Place) String() string { return strings.TrimSuffix(scheme+p.Bucket+"/"+p.Prefix, "/") }

// Location names a version in a bucket. It has no endpoint, so whoever writes one cannot choose the host that is asked.
type Location struct {
	Bucket string
	Object
}

// String returns s3://BUCKET/KEY?versionId=VERSION in printable ASCII without spaces.
func (l Location) String() string {
	u := url.URL{Scheme: "s3", Host: l.Bucket, Path: "/" + l.Key}
	if l.Version != "" {
		u.RawQuery = "versionId=" + url.QueryEscape(l.Version)
	}
	return u.String()
}

// ParseLocation reads what [Location.String] writes, and nothing else.
func ParseLocation(text string) (Location, error) {
	if u, err := url.Parse(text); err == nil {
		l := Location{u.Host, Object{strings.TrimPrefix(u.Path, "/"), u.Query().Get("versionId")}}
		if bucketName().MatchString(l.Bucket) && l.Key != "" && l.String() == text {
			return l, nil
		}
	}
	return Location{}, fmt.Errorf("%w: %.200q is not the location of an object", base.ErrInvalid, text)
}
