package retain

import (
	"encoding/json"
	"time"

	"graven/record/retention"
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
