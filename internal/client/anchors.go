package client

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/proof/timed"
	"graven/internal/format/record/anchoring"
	"graven/internal/format/record/retention"
	"graven/internal/format/stampkeys"
)

// Anchors administers the anchors of a server's vault. It implements [anchoring.Manager], which documents the methods, and
// returns its errors. The answers are unverified; [Client.ProveTimed] gets the evidence. It is safe for concurrent use.
type Anchors struct{ c *Client }

var _ anchoring.Manager = (*Anchors)(nil)

// Anchors returns the administration of the vault's anchors.
func (c *Client) Anchors() *Anchors { return &Anchors{c} }

func (a *Anchors) call(ctx context.Context, method, rest string, body []byte, answer any) (err error) {
	defer a.c.translateError(&err)
	return a.c.callJSON(ctx, method, "/anchoring/"+a.c.vault+rest, body, answer)
}

// callJSON sends a request once, and decodes the answer. body may be nil.
func (c *Client) callJSON(ctx context.Context, method, path string, body []byte, answer any, headers ...string) error {
	if method != http.MethodGet {
		if err := c.CheckWrite(ctx); err != nil {
			return err
		}
	}
	response, err := c.line.ask(ctx, method, path, bytes.NewReader(body), int64(len(body)), append(headers, "Content-Type", "application/json")...)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(io.LimitReader(response.Body, proof.MaxFile))
	if err == nil && notice.Unmarshal(text, answer) != nil {
		err = lie(fmt.Errorf("%s %s: the answer is not the expected JSON", method, path))
	}
	return err
}

// Status requires the right to prove all keys. The answer is unverified.
func (a *Anchors) Status(ctx context.Context) (*anchoring.Status, error) {
	status := &anchoring.Status{}
	if err := a.call(ctx, http.MethodGet, "", nil, status); err != nil {
		return nil, err
	}
	return status, nil
}

// List requires the right to prove all keys. The answer is unverified.
func (a *Anchors) List(ctx context.Context, after uint64) ([]anchoring.Anchor, error) {
	var answer struct{ Anchors []anchoring.Anchor }
	if err := a.call(ctx, http.MethodGet, fmt.Sprint("/anchors?after=", after), nil, &answer); err != nil {
		return nil, err
	}
	for _, one := range answer.Anchors {
		if one.Size <= after { // a caller that asks for the next page would never end
			return nil, lie(fmt.Errorf("the anchor of size %d is listed after size %d", one.Size, after))
		}
		after = one.Size
	}
	return answer.Anchors, nil
}

// Set requires the role admin. A new log requires the server's own token. The server records the caller as the actor, so
// only [retention.Change.Reason] is used. The number of the record is unverified.
func (a *Anchors) Set(ctx context.Context, s *anchoring.Settings, by retention.Change) (uint64, error) {
	body, err := json.Marshal(struct {
		*anchoring.Settings
		Off    bool   `json:"off,omitempty"`
		Reason string `json:"reason,omitempty"`
	}{s, s == nil, by.Reason})
	ctx = expectSettings(ctx, stampkeys.Anchoring, struct {
		V int `json:"v"`
		*anchoring.Settings
		Reason string `json:"reason,omitempty"`
	}{1, s, by.Reason}, s == nil)
	var answer struct{ Seq uint64 }
	if err == nil {
		err = a.call(ctx, http.MethodPut, "", body, &answer)
	}
	return answer.Seq, err
}

// Anchor requires the role admin. The answer is unverified.
func (a *Anchors) Anchor(ctx context.Context, force bool) (*anchoring.Anchor, error) {
	var answer struct{ Anchor *anchoring.Anchor }
	err := a.call(ctx, http.MethodPost, fmt.Sprint("/anchors?force=", force), nil, &answer)
	return answer.Anchor, err
}

// TimedOptions say what a time proof carries. Stamped or Anchored must be set.
type TimedOptions struct {
	Stamped, Anchored bool
	// Cosigned is as in [ProveOptions].
	Cosigned bool
}

// ProveTimed returns the time proof of a subject, as [Client.Prove] takes it. The claim is verified. To verify the time, use
// [timed.Result.CheckStamp] or [timed.Result.CheckAnchor]. It requires the right to prove all keys.
func (c *Client) ProveTimed(ctx context.Context, subject string, o TimedOptions) (file []byte, _ *timed.Result, err error) {
	known, err := c.memory.refresh()
	if err != nil {
		return nil, nil, err
	}
	query := url.Values{"subject": {subject}}
	for name, set := range map[string]bool{"stamped": o.Stamped, "anchored": o.Anchored, "cosigned": o.Cosigned} {
		query.Set(name, strconv.FormatBool(set))
	}
	if file, err = c.line.get(ctx, "/timeproofs/"+c.vault+"?"+query.Encode(), proof.MaxFile); err != nil {
		return nil, nil, err
	}
	parts, err := timed.Parse(file)
	if err != nil {
		return nil, nil, lie(err)
	}
	if _, err := c.proven(ctx, known, string(parts.Proof), ""); err != nil { // it also follows a handover
		return nil, nil, err
	}
	r, err := timed.Verify(c.memory.verifier.Load(), file)
	if err != nil {
		return nil, nil, lie(err)
	}
	if r.HasStamp() != o.Stamped || r.HasAnchor() != o.Anchored {
		return nil, nil, lie(fmt.Errorf("the time proof of %s has other evidence than was asked for", r.Subject()))
	}
	at, about := parseSubject(subject)
	if err := asked(r.Result, at, about); err != nil {
		return nil, nil, err
	}
	return file, r, nil
}
