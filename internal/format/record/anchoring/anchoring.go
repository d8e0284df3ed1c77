// Package anchoring declares the types of a vault's anchors: signed checkpoints that another transparency log has
// included. Package [graven/internal/oversight/anchors] implements the [Manager] for an open vault, and package [graven/internal/client] for a
// server.
package anchoring

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"time"

	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record/retention"
)

var (
	// ErrNoLog means that the vault has no log to anchor in.
	ErrNoLog = fmt.Errorf(`the vault has no log to anchor in; name one with "%w"`, notice.Run("graven anchor set"))
	// ErrUnavailable means that the other log gave no valid proof of inclusion. Nothing was recorded.
	ErrUnavailable = errors.New("the anchor's log gave no valid answer")
	// ErrNotAnchored means that no anchor covers a record yet.
	ErrNotAnchored = errors.New("no anchor covers it yet")
)

// Manager administers the anchors of one vault. Later releases may add methods, so implement it only by embedding one.
type Manager interface {
	// Status returns the settings, and says how much is anchored.
	Status(ctx context.Context) (*Status, error)
	// Set checks that the log answers with a checkpoint under its key, and then replaces the settings. It returns the
	// number of the record. With nil, anchoring ends, and the recorded anchors stay.
	Set(ctx context.Context, s *Settings, by retention.Change) (uint64, error)
	// Anchor submits the newest checkpoint, and records the proof of its inclusion. If only stamps and anchors were
	// written since the last anchor, it does nothing and returns nil, unless force is set.
	Anchor(ctx context.Context, force bool) (*Anchor, error)
	// List returns up to [MaxList] anchors whose size is above after, the oldest first.
	List(ctx context.Context, after uint64) ([]Anchor, error)
}

// Defaults and limits.
const (
	DefaultEvery = time.Hour
	MaxEvery     = 366 * 24 * time.Hour
	MaxList      = 1000
)

// Log names another transparency log.
type Log struct {
	// URL is the address of a Graven server, or the prefix of a C2SP tlog-tiles log that takes entries at /add.
	URL string `json:"url"`
	// Vault is the vault of that server. It is empty for a tlog-tiles log.
	Vault string `json:"vault,omitempty"`
	// Key is the log's Ed25519 verifier key.
	Key string `json:"key"`
}

// String returns the log's address.
func (l Log) String() string {
	if l.Vault == "" {
		return l.URL
	}
	return fmt.Sprintf("vault %q of %s", l.Vault, l.URL)
}

// Settings say where a vault is anchored, and how often.
type Settings struct {
	Log
	// EverySeconds is how often a server anchors new records. 0 means [DefaultEvery].
	EverySeconds int64 `json:"everySeconds,omitempty"`
}

// Every returns how often a server anchors new records.
func (s *Settings) Every() time.Duration {
	if s.EverySeconds == 0 {
		return DefaultEvery
	}
	return time.Duration(s.EverySeconds) * time.Second
}

// Check returns what is wrong with the settings.
func (s *Settings) Check() error {
	u, err := url.Parse(s.URL)
	switch {
	case err == nil && (u.User != nil || u.RawQuery != "" || u.ForceQuery || u.Fragment != ""):
		return errors.New("the log's URL must have no user name, password, query or fragment, because the ledger keeps it for good")
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || len(s.URL) > 2048:
		return fmt.Errorf("%.100q is not an http or https URL", s.URL)
	case len(s.Vault) > 255:
		return fmt.Errorf("%.100q is not the name of a vault", s.Vault)
	case s.EverySeconds < 0 || s.EverySeconds > int64(MaxEvery/time.Second):
		return errors.New("the interval between anchors must be from one second to 366 days")
	}
	_, err = s.VKey()
	return err
}

// VKey parses the log's key.
func (l Log) VKey() (proof.VKey, error) {
	key, err := proof.ParseVKey(l.Key)
	if err != nil {
		return key, fmt.Errorf("the log's verifier key: %v", err) // a mistake in a setting is not a bad proof
	}
	if key.Type() != proof.TypeEd25519 {
		return key, fmt.Errorf("%s is a cosigner's key; expected the log's Ed25519 key", key.KeyName())
	}
	return key, nil
}

// Anchor describes one recorded anchor.
type Anchor struct {
	// Size is that of the anchored checkpoint, which covers the records before it.
	Size uint64 `json:"size"`
	Log  Log    `json:"log"`
	// Index is the position of the checkpoint in that log.
	Index uint64 `json:"index"`
	// Seq is the record that holds the anchor. Recorded is its time by the vault's own clock, so it proves nothing.
	Seq      uint64    `json:"seq,omitempty"`
	Recorded time.Time `json:"recorded,omitzero"`
}

// Status is the state of a vault's anchors.
type Status struct {
	// Settings is nil while anchoring is off.
	Settings *Settings `json:"settings"`
	// Newest is the anchor of the largest checkpoint, or nil.
	Newest *Anchor `json:"newest,omitempty"`
	// Waiting is the time of the oldest record that needs an anchor, or zero. The records of stamps and anchors need none.
	Waiting time.Time `json:"waiting,omitzero"`
	// Failures counts a server's failed attempts since it started. Error is that of its last attempt, if that failed.
	Failures uint64          `json:"failures,omitempty"`
	Error    string          `json:"error,omitempty"`
	Warnings []notice.Notice `json:"warnings,omitempty"`
}
