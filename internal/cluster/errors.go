package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/util/fence"
	"graven/internal/wire/errkind"
)

// Errors of this package are those of package base, so that whoever serves a vault need not
// know whether a cluster holds it.
var (
	errClosed = fmt.Errorf("this node: %w", base.ErrClosed)
	// errLost: the node lost its place as a leader, and nobody knows what became of the proposal.
	errLost = fmt.Errorf("this node is no longer the leader: %w", base.ErrUnknown)
	// errSuperseded: another entry took the proposal's place, so it will never count.
	errSuperseded = fmt.Errorf("a new leader replaced the proposal: %w", base.ErrNotLeader)
	// errNotHere: the vault belongs to this node, which has not caught up with it yet.
	errNotHere = fmt.Errorf("the replica on this node is not ready yet: %w", base.ErrBusy)
	// errUnknownRoute: the peer does not know the request.
	errUnknownRoute = errors.New("it does not know this request")
)

// hallError makes an error of package groups one that vaults know.
func hallError(err error) error {
	if errors.Is(err, groups.ErrNotLeader) {
		return fmt.Errorf("%w: %w", base.ErrNotLeader, err)
	}
	return err
}

// kinds are the errors that are the same on both sides of a request between nodes. The first
// that fits names an error.
var kinds = []struct {
	name string
	err  error
}{
	{"not-leader", base.ErrNotLeader},
	{"unknown", base.ErrUnknown},
	{"conflict", base.ErrConflict},
	{"limit", base.ErrLimit},
	{"denied", base.ErrDenied},
	{"not-found", base.ErrNotFound},
	{"vault-exists", base.ErrVaultExists},
	{"removed", base.ErrRemoved},
	{"no-vault", base.ErrNoVault},
	{"full", base.ErrFull},
	{"busy", base.ErrBusy},
	{"poisoned", base.ErrPoisoned},
	{"read-only", base.ErrReadOnly},
	{"closed", base.ErrClosed},
	{"damaged", base.ErrDamaged},
	{"invalid", base.ErrInvalid},
}

// causes are the errors that say more about a kind, and cross with it.
var causes = []struct {
	name string
	err  error
}{
	{"clock", retention.ErrClock},
	{"no-key", retention.ErrNoKey},
	{"fence", fence.ErrLost},
}

// maxRules bounds the rules of a breach that cross, so that the answer stays short enough to be read.
const maxRules = 5

// errorText is an error as it goes between nodes.
type errorText struct {
	Kind     string              `json:"kind,omitempty"`
	Text     string              `json:"text"`
	Conflict *base.ConflictError `json:"conflict,omitempty"`
	Cause    string              `json:"cause,omitempty"`
	Breach   *retain.Breach      `json:"breach,omitempty"`
}

// refuse answers with an error.
func refuse(w http.ResponseWriter, err error) {
	text := errorText{Text: err.Error()}
	for _, k := range kinds {
		if errors.Is(err, k.err) {
			text.Kind = k.name
			break
		}
	}
	errors.As(err, &text.Conflict)
	for _, c := range causes {
		if errors.Is(err, c.err) {
			text.Cause = c.name
		}
	}
	if b, is := errors.AsType[*retain.Breach](err); is {
		text.Breach = &retain.Breach{Text: b.Text, Rules: b.Rules[:min(len(b.Rules), maxRules)], Stale: b.Stale}
	}
	w.Header().Set("Content-Type", "application/json")
	errkind.SetRefusal(w.Header(), err)
	w.WriteHeader(http.StatusInternalServerError)
	_ = json.NewEncoder(w).Encode(text) // who does not hear it asks again
}

// readError reads the error of an answer.
func readError(r *http.Response) error {
	b, err := io.ReadAll(io.LimitReader(r.Body, 64<<10))
	if err != nil {
		return err
	}
	if r.StatusCode == http.StatusNotFound {
		return errUnknownRoute
	}
	var text errorText
	if json.Unmarshal(b, &text) != nil {
		return fmt.Errorf("%s: %.200q", r.Status, b) // it is of the mesh
	}
	if text.Conflict != nil {
		return text.Conflict
	}
	reasons := errreason.Parse(r.Header.Get(errreason.Header))
	commands := notice.Parse(r.Header.Get(notice.Header))
	for _, k := range kinds {
		if k.name == text.Kind {
			return notice.With(&peerError{text.Text, errreason.With(errors.Join(k.err, text.cause()), reasons...)}, commands)
		}
	}
	return notice.With(errreason.With(errors.New(text.Text), reasons...), commands)
}

// cause returns what the text has besides its kind, or nil.
func (t *errorText) cause() error {
	if t.Breach != nil {
		return t.Breach
	}
	for _, c := range causes {
		if c.name == t.Cause {
			return c.err
		}
	}
	return nil
}

// breaches reports whether the retention rules refused a transaction. Sending the same one again cannot help.
func breaches(err error) bool { return errors.As(err, new(*retain.Breach)) }

// peerError is an error of a peer. Its text says already what kind it is of.
type peerError struct {
	text string
	kind error
}

func (e *peerError) Error() string { return e.text }
func (e *peerError) Unwrap() error { return e.kind }
