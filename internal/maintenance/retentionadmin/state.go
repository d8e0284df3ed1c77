package retentionadmin

import (
	"iter"
	"time"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// state is the retention of a vault at one moment.
type state struct {
	vault  *vault.Vault
	view   *ledger.View
	facts  *ledger.Retention
	reader *retain.Reader
	now    time.Time // against which periods are compared
}

func (a *Admin) read() (*state, error) { return a.readAt(a.vault.View()) }

func (a *Admin) readAt(w *ledger.View) (s *state, err error) {
	s = &state{vault: a.vault, view: w}
	if s.facts, err = s.view.Retention(); err != nil {
		return nil, err
	}
	if s.reader, err = retain.NewReader(s.view.Facts(), s.facts.Classes); err != nil {
		return nil, err
	}
	s.reader.ShareFolders()
	s.now, err = s.reader.Now(a.vault.Clock().Trusted())
	return s, err
}

// list yields the facts with a prefix. Without the feature, such keys are no facts.
func (s *state) list(prefix string) iter.Seq2[retain.Fact, error] {
	if !s.view.Policy().Retains() {
		return func(func(retain.Fact, error) bool) {}
	}
	return s.view.Facts().Facts(prefix)
}

// clock names the source of time.
func (s *state) clock() string {
	if s.reader.Stamped() {
		return retention.StampClock
	}
	return retention.HostClock
}
