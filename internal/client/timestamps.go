package client

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/proof/evidence"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
	"graven/internal/format/stampkeys"
	"graven/internal/wire/maintenance"
	"graven/internal/wire/signedwire"
)

// Timestamps administers the time stamps of a server's vault. It implements [stamping.Manager], which documents the methods,
// and returns its errors. It is safe for concurrent use.
//
// It proves the record of new settings, and checks that evidence is about the value that was asked for. The status and the
// reports are unverified.
type Timestamps struct{ c *Client }

var _ stamping.Manager = (*Timestamps)(nil)

// Timestamps returns the administration of the vault's time stamps.
func (c *Client) Timestamps() *Timestamps { return &Timestamps{c} }

func (t *Timestamps) path(rest string) string { return "/timestamps/" + t.c.vault + rest }

// Status requires the right to read or prove some keys.
func (t *Timestamps) Status(ctx context.Context) (_ *stamping.Status, err error) {
	defer t.c.translateError(&err)
	text, err := t.c.line.get(ctx, t.path(""), proof.MaxFile)
	if err != nil {
		return nil, err
	}
	status := &stamping.Status{}
	if err := notice.Unmarshal(text, status); err != nil {
		return nil, lie(fmt.Errorf("the status of the time stamps: %w", err))
	}
	return status, nil
}

// proposal is the body of a request with settings, and also what the ledger stores of them.
type proposal struct {
	stamping.Settings
	Reason string `json:"reason,omitempty"`
}

func propose(s stamping.Settings, reason string) proposal {
	s.Authorities = append([]stamping.Authority{}, s.Authorities...) // the server refuses null
	return proposal{s, reason}
}

// Set requires the role admin. An authority with a new URL requires the server's own token. The server records the caller as
// the actor, so only [retention.Change.Reason] is used. The request is sent only once.
func (t *Timestamps) Set(ctx context.Context, s stamping.Settings, by retention.Change) (_ uint64, err error) {
	defer t.c.translateError(&err)
	known, err := t.c.memory.refresh()
	if err != nil {
		return 0, err
	}
	sent := propose(s, by.Reason)
	body, err := json.Marshal(sent)
	if err != nil {
		return 0, err
	}
	ctx = expectSettings(ctx, stampkeys.Settings, struct {
		V int `json:"v"`
		proposal
	}{1, sent}, len(s.Authorities) == 0)
	var receipt struct{ Seq uint64 }
	if err := t.c.callJSON(ctx, http.MethodPut, t.path(""), body, &receipt); err != nil {
		return 0, err
	}
	if receipt.Seq < known {
		return 0, lie(fmt.Errorf("the change is said to be record %d, but the log had %d records before it was sent", receipt.Seq, known))
	}
	if err := t.proveSettings(ctx, receipt.Seq, sent); err != nil {
		return 0, fmt.Errorf("the server reports the change as record %d, but: %w", receipt.Seq, err)
	}
	return receipt.Seq, nil
}

func (t *Timestamps) proveSettings(ctx context.Context, seq uint64, sent proposal) error {
	tx, _, err := t.c.transaction(ctx, seq)
	if err != nil {
		return err
	}
	ops, err := t.c.Ops(ctx, seq, tx)
	if err != nil {
		return err
	}
	for i, op := range ops {
		if op.Space != record.SpaceSystem || string(op.Key) != stampkeys.Settings {
			continue
		}
		stored := propose(stamping.Settings{}, "")
		if op.Kind == record.OpDelete && len(sent.Authorities) == 0 {
			return nil
		}
		if op.HasValue() && op.Size <= stamping.MaxSettings {
			value := t.c.ValueOf(ctx, seq, i, &op)
			text, err := io.ReadAll(value)
			if err = errors.Join(err, value.Close()); err != nil {
				return err
			}
			_ = json.Unmarshal(text, &stored) // what cannot be read differs
		}
		got, _ := json.Marshal(stored) // these types always encode
		if want, _ := json.Marshal(sent); bytes.Equal(got, want) {
			return nil
		}
	}
	return lie(fmt.Errorf("record %d is not the change that was asked for", seq))
}

// Stamp requires the role admin. With an error the report is empty.
func (t *Timestamps) Stamp(ctx context.Context) (_ *stamping.Report, err error) {
	defer t.c.translateError(&err)
	report := &stamping.Report{Stamps: []stamping.Stamp{}}
	return report, t.c.callJSON(ctx, http.MethodPost, t.path("/stamps"), nil, report)
}

// Renew requires the role admin. If the connection breaks or the server restarts, it resumes within [Options.Patience].
func (t *Timestamps) Renew(ctx context.Context, r stamping.RenewRequest, progress func(stamping.Progress)) (_ *stamping.Report, err error) {
	defer t.c.translateError(&err)
	path := t.path("/renewals")
	if r.Hash != "" {
		path += "?hash=" + url.QueryEscape(r.Hash)
	}
	total, tries := &stamping.Report{Stamps: []stamping.Stamp{}}, t.c.line.attempts()
	if err := t.c.CheckWrite(ctx); err != nil {
		return total, err
	}
	furthest := map[stamping.Kind]uint64{}
	for {
		report, err := t.renewOnce(ctx, path, func(p stamping.Progress) {
			if p.Done > furthest[p.Kind] {
				furthest[p.Kind] = p.Done
				tries.forget()
			}
			if progress != nil {
				progress(p)
			}
		})
		if report != nil {
			report.Stamps = append(total.Stamps, report.Stamps...)
			total = report
		}
		if err == nil || errors.Is(err, stamping.ErrUnavailable) || !tries.again(ctx, err) {
			return total, err
		}
	}
}

// lateError is an error in a response whose status had already been sent.
type lateError struct {
	maintenance.Error
	Reason string
}

// err returns the error as [line.ask] would have. It is nil for nil.
func (e *lateError) err() error {
	if e == nil {
		return nil
	}
	return explain(EventError(&e.Error), e.Reason, nil, erasureEvidence{})
}

func (t *Timestamps) renewOnce(ctx context.Context, path string, progress func(stamping.Progress)) (*stamping.Report, error) {
	a, err := t.c.line.ask(ctx, http.MethodPost, path, nil, 0)
	if err != nil {
		return nil, err
	}
	defer a.Body.Close()
	lines := bufio.NewScanner(a.Body)
	lines.Buffer(nil, proof.MaxFile)
	for lines.Scan() {
		var line struct {
			Progress *stamping.Progress
			Report   *stamping.Report
			Error    *lateError
		}
		switch err := notice.Unmarshal(lines.Bytes(), &line); {
		case err != nil:
			return nil, fmt.Errorf("the progress of the renewal: %w", cmp.Or(lines.Err(), err))
		case line.Report != nil || line.Error != nil:
			return line.Report, line.Error.err()
		case line.Progress != nil:
			progress(*line.Progress)
		}
	}
	return nil, fmt.Errorf("the renewal ended without a report: %w", cmp.Or(lines.Err(), io.ErrUnexpectedEOF))
}

// Evidence requires the right to prove the value's key. It checks that the record's first token covers the value's id. To
// verify the tokens themselves, give the value and the authorities' roots to [evidence.Record.Verify].
func (t *Timestamps) Evidence(ctx context.Context, seq uint64, value record.ID) (_ []byte, err error) {
	defer t.c.translateError(&err)
	file, err := t.c.line.get(ctx, t.path(fmt.Sprintf("/evidence/%d?value=%v", seq, value)), proof.MaxFile)
	if err != nil {
		return nil, err
	}
	proven, err := evidence.Parse(file)
	if err == nil {
		err = proven.IsAbout(crypto.SHA256, value[:])
	}
	if err != nil {
		return nil, lie(err)
	}
	return file, nil
}

// expectSettings lets a request sign only the stored form of the settings for time stamps or anchors, or their removal.
func expectSettings(ctx context.Context, key string, stored any, off bool) context.Context {
	var value []byte
	if !off {
		value, _ = json.Marshal(stored) // the settings always encode
	}
	return signedwire.ExpectOnly(ctx, signedwire.Writes(key, value))
}
