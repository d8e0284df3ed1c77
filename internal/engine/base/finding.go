package base

import (
	"fmt"
	"strings"
	"time"

	"graven/internal/format/notice"
	"graven/internal/storage/flaw"
)

// Finding is one thing that is not as it should be.
type Finding struct {
	File   string // relative to the vault's folder; "" if no file is to blame
	Offset int64  // in bytes; -1 if it concerns the whole file
	What   string
	Mended bool // it was derived data and has been made again
	Benign bool // it needs attention or ends by itself, but is not remembered as damage
	Facts  flaw.Facts
	// Commands has a line for each command that What suggests. The register of damage does not keep them.
	Commands string
	// Kind is empty for the damage of a file.
	Kind notice.Kind `json:",omitempty"`
}

// Findingf returns a finding with a formatted text, and with the facts that [flaw.Of] finds in args.
func Findingf(file string, offset int64, format string, args ...any) Finding {
	return Finding{File: file, Offset: offset, What: fmt.Sprintf(format, args...), Facts: flaw.Of(args...).Facts, Commands: notice.Lines(args...)}
}

// Because returns f with the facts of the error that it describes.
func (f Finding) Because(err error) Finding {
	f.Facts = flaw.Of(err).Facts
	return f
}

// NotRepaired adds to f that its repair has failed. verb is a participle, such as "rebuilt".
func (f *Finding) NotRepaired(verb string, err error) {
	f.What += "; it could not be " + verb + ": " + err.Error()
	cause := flaw.Of(err)
	f.Facts.Unreadable = f.Facts.Unreadable || cause.Unreadable
	f.Facts.NoHandles = f.Facts.NoHandles || cause.NoHandles
}

func (f Finding) String() string {
	s := f.What
	if f.File != "" {
		s = f.File + ": " + s
		if f.Offset >= 0 {
			s = fmt.Sprintf("%s, offset %d: %s", f.File, f.Offset, f.What)
		}
	}
	if f.Mended {
		s += " (mended)"
	}
	return s
}

const NowMadeAgain = "; it was rebuilt"

// RemadeFile says that a derived file was made again, and why.
func RemadeFile(name, why string) Finding {
	return Finding{File: name, Offset: -1, What: strings.ReplaceAll(why, "\n", "; ") + NowMadeAgain, Mended: true}
}

// ScrubStatus says how far the reading of the whole vault over time has come.
type ScrubStatus struct {
	Period   time.Duration // of one pass; 0: this process does not scrub
	Started  time.Time     // of the pass under way, or of the last one; zero: there was none yet
	Finished time.Time     // of the last whole pass; zero: there was none yet
	Done     float64       // share of the pass under way, 0 to 1; 1 between two passes
	// Findings of the pass under way and of the one before, at most 100, and how
	// many more there were.
	Findings []Finding
	More     int
}

func TimeOrDash(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.UTC().Format(time.RFC3339Nano)
}
