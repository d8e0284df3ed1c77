package treemeta

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

const (
	format  = "graven/tree"
	version = 1
	header  = `{"format":"graven/tree","v":1}` + "\n"
)

// ErrVersion reports a part in a later version of the format.
var ErrVersion = errors.New("it was written by a newer version of Graven")

// line is the JSON form of an entry.
type line struct {
	Name     string `json:"name,omitempty"`
	Name64   []byte `json:"name64,omitempty"`
	Type     string `json:"type"`
	Mode     string `json:"mode,omitempty"`
	Time     string `json:"mtime,omitempty"`
	Target   string `json:"target,omitempty"`
	Target64 []byte `json:"target64,omitempty"`
}

// special maps the Unix bits above 0777 to those of [fs.FileMode].
var special = [...]struct {
	unix uint64
	mode fs.FileMode
}{{0o4000, fs.ModeSetuid}, {0o2000, fs.ModeSetgid}, {0o1000, fs.ModeSticky}}

// FormatMode returns a mode as four octal digits, as chmod takes it.
func FormatMode(mode fs.FileMode) string {
	bits := uint64(mode.Perm())
	for _, s := range special {
		if mode&s.mode != 0 {
			bits |= s.unix
		}
	}
	return fmt.Sprintf("%04o", bits)
}

func (e Entry) hasMode() bool { return e.Kind == File || e.Kind == Dir && e.Name == Self }

// Encode returns the entries as parts of at most [MaxSize] bytes each.
func Encode(entries []Entry) [][]byte {
	var parts [][]byte
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	for _, e := range entries {
		l := line{Type: e.Kind.String()}
		l.Name, l.Name64 = spell(e.Name)
		l.Target, l.Target64 = spell(e.Target)
		if e.hasMode() {
			l.Mode = FormatMode(e.Mode)
		}
		if !e.Time.IsZero() {
			l.Time = e.Time.UTC().Format(time.RFC3339Nano)
		}
		text.Reset()
		_ = encoder.Encode(l) // strings and bytes always encode
		if len(parts) == 0 || len(parts[len(parts)-1])+text.Len() > MaxSize {
			parts = append(parts, []byte(header))
		}
		parts[len(parts)-1] = append(parts[len(parts)-1], text.Bytes()...)
	}
	return parts
}

// spell returns s as text if it is UTF-8, and otherwise as bytes, which JSON writes in base64.
func spell(s string) (string, []byte) {
	if utf8.ValidString(s) {
		return s, nil
	}
	return "", []byte(s)
}

// Parse returns the entries of a part. It ignores fields that it does not know.
func Parse(part []byte) ([]Entry, error) {
	if len(part) > MaxSize {
		return nil, fmt.Errorf("it has %d bytes, the limit is %d", len(part), MaxSize)
	}
	first, rest, _ := bytes.Cut(part, []byte("\n"))
	var head struct {
		Format string `json:"format"`
		V      int    `json:"v"`
	}
	if err := json.Unmarshal(first, &head); err != nil || head.Format != format || head.V < version {
		return nil, fmt.Errorf("line 1: expected %s", strings.TrimSpace(header))
	}
	if head.V > version {
		return nil, fmt.Errorf("format version %d: %w", head.V, ErrVersion)
	}
	var entries []Entry
	for text := range bytes.Lines(rest) {
		e, err := parseLine(text)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", len(entries)+2, err)
		}
		entries = append(entries, e)
	}
	return entries, nil
}

func parseLine(text []byte) (e Entry, err error) {
	var l line
	if !utf8.Valid(text) {
		return e, errors.New("it is not UTF-8")
	}
	if err := json.Unmarshal(text, &l); err != nil {
		return e, err
	}
	if l.Name != "" && l.Name64 != nil || l.Target != "" && l.Target64 != nil {
		return e, errors.New("a field is given both as text and in base64")
	}
	e.Name, e.Target = l.Name+string(l.Name64), l.Target+string(l.Target64)
	for e.Kind.String() != l.Type {
		if e.Kind++; e.Kind > Link {
			return e, fmt.Errorf("type %.40q: expected file, dir, link or gone", l.Type)
		}
	}
	switch {
	case e.Name == "" || e.Name == ".." || strings.ContainsAny(e.Name, "/\x00"):
		return e, fmt.Errorf("name %.80q: expected one path component", e.Name)
	case e.Name == Self && (e.Kind == File || e.Kind == Link):
		return e, fmt.Errorf("the name %q has the type %s, expected dir", Self, e.Kind)
	case (e.Kind == Link) != (e.Target != "") || strings.ContainsRune(e.Target, 0):
		return e, fmt.Errorf("target %.80q: a link, and nothing else, has a target, which contains no NUL byte", e.Target)
	}
	if e.hasMode() {
		if e.Mode, err = parseMode(l.Mode); err != nil {
			return e, err
		}
	}
	if l.Time != "" {
		if e.Time, err = time.Parse(time.RFC3339Nano, l.Time); err != nil || !e.Time.Equal(Storable(e.Time)) {
			return e, fmt.Errorf("mtime %.40q: expected an RFC 3339 time", l.Time)
		}
	}
	return e, nil
}

func parseMode(text string) (fs.FileMode, error) {
	bits, err := strconv.ParseUint(text, 8, 12)
	if err != nil || len(text) != 4 {
		return 0, fmt.Errorf("mode %.40q: expected four octal digits", text)
	}
	mode := fs.FileMode(bits).Perm()
	for _, s := range special {
		if bits&s.unix != 0 {
			mode |= s.mode
		}
	}
	return mode, nil
}
