package events

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"
)

// The versions of the format.
const (
	// Version is that of a stream's [Rules].
	Version = 2
	// BatchVersion is the last version of a batch whose times follow from rules. See [Stream.Takes].
	BatchVersion = 3
	// StoredTimes is the version of a batch that stores the times which its writer chose.
	StoredTimes = 4
)

// MaxType is the greatest length of a media type in bytes.
const MaxType = 255

// Rules are what version 2 of the format adds to a stream's [Settings]. The zero value means version 1.
type Rules struct {
	// Version is 0 or [Version], or in a media type also a later one. The other fields require that it is not 0.
	Version int `json:"version,omitempty"`
	// Zone is that of times without one, such as Europe/Berlin or +05:30. If it is empty, they are read as UTC.
	Zone string `json:"zone,omitempty"`
	// Layout describes times with the directives of strftime. It is tried before the known forms.
	Layout string `json:"layout,omitempty"`
	// Year is that of times without one: 2019, or 2019-07 for the twelve months from that one. If it is empty, such a time is the
	// latest that is at most two days after its arrival. A day, as in 2019-07-15, is also the date for a layout without one.
	Year string `json:"year,omitempty"`
	// List is the member that has the events of a wrapper object, or "-" if no object is a wrapper. Only writers use it.
	List string `json:"list,omitempty"`
	// Compress says that values are gzip.
	Compress bool `json:"compress,omitempty"`
	// Shared says that a batch has the events of several data subjects, each encrypted by itself. No stream has it.
	Shared bool `json:"-"`
}

var yearSyntax = regexp.MustCompile(`^(?:19[7-9]|2[01]\d)\d(?:-(?:0[1-9]|1[0-2])(?:-\d\d)?)?$`)

// Validate returns an error unless a stream can have these rules with these settings. It does not look up the zone.
func (r Rules) Validate(s Settings) error {
	if r.Version != Version && r != (Rules{}) || r.Shared {
		return fmt.Errorf("version %d of the rules for events: expected %d", r.Version, Version)
	}
	err := errors.Join(s.Check(), checkParameter("zone", r.Zone), checkParameter("layout", r.Layout), checkParameter("field", r.List))
	if err != nil {
		return err
	}
	if r.Year != "" && !yearSyntax.MatchString(r.Year) {
		return fmt.Errorf("year %.20q: expected a year from 1970 to 2199, or the first of twelve months, as in 2019-07", r.Year)
	}
	if excess := len(r.MediaType(s)) - MaxType; excess > 0 {
		return fmt.Errorf("the settings of the stream are together %d bytes too long", excess)
	}
	_, noDay := time.Parse(time.DateOnly, r.Year)
	return checkLayout(r.Layout, noDay == nil)
}

// Automatic reports whether the rules say nothing about how times are written.
func (r Rules) Automatic() bool { return r.Zone == "" && r.Layout == "" && r.Year == "" }

const (
	gzipParameter   = "; gzip=1"
	sharedParameter = "; shared=1"
)

// IsShared reports whether a media type is that of a shared batch. In its plaintext, an erased event is an empty line.
func IsShared(mediaType string) bool {
	if !strings.HasSuffix(mediaType, sharedParameter) {
		return false
	}
	_, r, _ := ParseRules(mediaType) // another type is not
	return r.Shared
}

type parameter struct {
	opening string
	value   *string
}

func parameters(s *Settings, r *Rules) [6]parameter {
	return [...]parameter{
		{`; time="`, &s.TimeField},
		{`; subject="`, &s.SubjectField},
		{`; zone="`, &r.Zone},
		{`; layout="`, &r.Layout},
		{`; year="`, &r.Year},
		{`; list="`, &r.List},
	}
}

// MediaType returns the media type of a declaration or a batch.
func (r Rules) MediaType(s Settings) string {
	text := MediaType
	switch r.Version {
	case Version:
		text = mediaType2
	case BatchVersion:
		text = mediaType3
	case StoredTimes:
		text = mediaType4
	}
	for _, p := range parameters(&s, &r) {
		if *p.value != "" {
			text += p.opening + *p.value + `"`
		}
	}
	if r.Compress {
		text += gzipParameter
	}
	if r.Shared {
		text += sharedParameter
	}
	return text
}

// ParseRules reads what [Rules.MediaType] returns. The error matches [ErrMisfiled] or [ErrVersion].
func ParseRules(mediaType string) (s Settings, r Rules, err error) {
	if mediaType == MediaType {
		return s, r, nil
	}
	rest, known := strings.CutPrefix(mediaType, MediaType)
	for i, name := range [...]string{mediaType2, mediaType3, mediaType4} {
		if !known {
			rest, known = strings.CutPrefix(mediaType, name)
			r.Version = Version + i
		}
	}
	for _, p := range parameters(&s, &r) {
		inside, opened := strings.CutPrefix(rest, p.opening)
		if value, after, closed := strings.Cut(inside, `"`); opened && closed && value != "" {
			*p.value, rest = value, after
		}
	}
	rest, r.Compress = strings.CutPrefix(rest, gzipParameter)
	if r.Version == StoredTimes && !r.Compress && s.SubjectField != "" {
		rest, r.Shared = strings.CutSuffix(rest, sharedParameter)
	}
	fitsVersion := r.Version >= Version || r == Rules{}
	validYear := r.Year == "" || yearSyntax.MatchString(r.Year)
	switch {
	case known && rest == "" && fitsVersion && validYear:
		return s, r, nil
	case laterType.MatchString(mediaType):
		return Settings{}, Rules{}, fmt.Errorf("%w: its type is %q", ErrVersion, mediaType)
	}
	return Settings{}, Rules{}, fmt.Errorf("%w: it is not a batch of events, because its type is %q", ErrMisfiled, mediaType)
}
