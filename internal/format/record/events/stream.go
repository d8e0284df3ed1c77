package events

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"
)

// Prefix begins the keys of all batches. In the system space it begins the keys that declare streams, whose media type is
// the one that new batches must have.
const Prefix = "events/"

// MediaType is that of a batch of version 1 without settings.
const MediaType = typePrefix + "1"

const (
	typePrefix = "application/vnd.graven.events.v"
	mediaType2 = typePrefix + "2"
	mediaType3 = typePrefix + "3"
	mediaType4 = typePrefix + "4"
)

var (
	// ErrMisfiled means that a key of a stream is not a batch, or that an event is in the wrong batch.
	ErrMisfiled = errors.New("misfiled")
	// ErrVersion means that a batch has a later version of the format.
	ErrVersion = errors.New("a newer program has written this batch of events")
)

var (
	streamName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`)
	laterType  = regexp.MustCompile(`^` + regexp.QuoteMeta(typePrefix) + `(?:[5-9]|[1-9][0-9]+)(?:;|$)`)
)

// CheckName returns an error unless a stream may have this name.
func CheckName(stream string) error {
	if !streamName.MatchString(stream) {
		return fmt.Errorf("stream name %.80q: expected a letter or a digit, and then up to 62 letters, digits, dots, hyphens and underscores", stream)
	}
	return nil
}

// KeyPrefix returns what the keys of a stream's batches begin with.
func KeyPrefix(stream string) string { return Prefix + stream + "/" }

// StreamOf returns the stream under whose prefix a key would be, or "".
func StreamOf(key []byte) string {
	if len(key) <= len(Prefix) || string(key[:len(Prefix)]) != Prefix {
		return ""
	}
	name, _, inside := strings.Cut(string(key[len(Prefix):]), "/")
	if !inside {
		return ""
	}
	return name
}

// Settings say how the events of a stream are filed. The zero value finds the time by itself, and no data subject.
type Settings struct {
	// TimeField has the time of an event. If it is empty, the first of [TimeFields] that has a time counts.
	TimeField string `json:"time,omitempty"`
	// SubjectField has the person whom an event is about. Each person's events can then be erased alone.
	SubjectField string `json:"subject,omitempty"`
}

// Check returns an error unless the fields fit in a media type.
func (s Settings) Check() error {
	return cmp.Or(checkParameter("field", s.TimeField), checkParameter("field", s.SubjectField))
}

func checkParameter(what, value string) error {
	const most = 100
	if len(value) > most || !utf8.ValidString(value) || strings.ContainsFunc(value, func(r rune) bool { return r < ' ' || r == 0x7f || r == '"' || r == '\\' }) {
		return fmt.Errorf("%s %.110q: expected at most %d bytes of UTF-8 without quotes, backslashes and control characters", what, value, most)
	}
	return nil
}

// Type returns the media type of the batches of version 1 that are filed with these settings.
func (s Settings) Type() string { return Rules{}.MediaType(s) }

// ParseType returns the settings in a media type of any version. The error matches [ErrMisfiled] or [ErrVersion].
func ParseType(mediaType string) (Settings, error) {
	s, _, err := ParseRules(mediaType)
	return s, err
}

// Stream describes a stream to its writers.
type Stream struct {
	Name string `json:"name"`
	Settings
	Rules
	// Class is the retention class that is bound to the stream's keys, or empty.
	Class string `json:"class,omitempty"`
	// Unattributed is the data subject of events that name none. It is empty unless the binding requires a subject.
	Unattributed string `json:"unattributed,omitempty"`
	// Takes is the newest version of batches that the vault takes for the stream, if that is later than the stream's Version.
	Takes int `json:"takes,omitempty"`
	// Pointers is set if each doubtful batch needs a [Pointer]. The streams of releases before 0.6.0 have none.
	Pointers bool `json:"pointers,omitempty"`
	// Shares is set if the vault takes shared batches for the stream; see [IsShared].
	Shares bool `json:"shares,omitempty"`
}

// DeclaredType returns the media type of the stream's declaration.
func (s *Stream) DeclaredType() string {
	rules := s.Rules
	if s.Pointers {
		rules.Version = StoredTimes
	}
	return rules.MediaType(s.Settings)
}

// HasPointers reports whether a stream has pointers, by the media type of its declaration.
func HasPointers(declared string) bool {
	_, rules, _ := ParseRules(declared) // a search of any other stream lists all keys
	return rules.Version == StoredTimes
}

// Activity is a stream with its last arrival. Nothing in it is verified.
type Activity struct {
	Stream
	// LastArrival is the time of the record that wrote the newest batch. It is zero if there is none, or if it is unknown.
	LastArrival time.Time `json:"last_arrival,omitzero"`
}
