package retain

import (
	"encoding/json"
	"time"

	"graven/internal/format/record/retention"
)

// DefaultKey holds a vault's [Default] in the system space. It is a setting of the writer and not a fact: no rule
// judges it.
const DefaultKey = "s3/default-retention"

// Default is the lock of new versions whose transaction sets none. Without a mode there is none.
type Default struct {
	V     int            `json:"v"`
	Mode  retention.Mode `json:"mode,omitempty"`
	Days  int            `json:"days,omitempty"`
	Years int            `json:"years,omitempty"`
}

// ParseDefault reads the value of [DefaultKey], and reports whether it is of version 1.
func ParseDefault(text []byte) (d Default, ok bool) {
	err := json.Unmarshal(text, &d)
	return d, err == nil && d.V == 1
}

// Lock returns the lock of a version that is written now.
func (d Default) Lock(now time.Time) retention.Lock {
	if d.Mode == "" {
		return retention.Lock{}
	}
	return retention.Lock{Mode: d.Mode, Until: now.UTC().AddDate(d.Years, 0, d.Days).Truncate(time.Millisecond)}
}

// DefaultTarget begins the target of the approval of a weaker default. It ends with MODE/PERIOD or "none". No lock has such
// a key.
const DefaultTarget = "lock/default:"

// defaultOrNone returns the zero value for a setting that is deleted or cannot be read.
func defaultOrNone(text []byte) Default {
	if d, ok := ParseDefault(text); ok {
		return d
	}
	return Default{}
}

func (d Default) period() retention.Period {
	return retention.Period{Months: 12 * int64(d.Years), Seconds: 24 * 60 * 60 * int64(d.Days)}
}

func (d Default) weakens(earlier Default) bool {
	if earlier.Mode == "" {
		return false
	}
	weakerMode := d.Mode != earlier.Mode && d.Mode != retention.Compliance
	return weakerMode || !d.period().AtLeast(earlier.period())
}

// action returns the one that makes d the default.
func (d Default) action() retention.Action {
	to := "none"
	if d.Mode != "" {
		to = string(d.Mode) + "/" + d.period().String()
	}
	return retention.Action{Kind: retention.ActionOverride, Target: DefaultTarget + to}
}
