package server

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/stamping"
	"graven/internal/maintenance/check"
	"graven/internal/oversight/timestamps"
	"graven/internal/server/reads"
)

// errNoStamping is the error where [Options.Timestamps] is nil.
var errNoStamping = fmt.Errorf("%w: %w", base.ErrUnsupported, noStamping)

var noStamping = notice.Of("this server does not contact time-stamp authorities; "+
	`use "`, notice.Run("graven serve"), `", or run "`, notice.Run("graven timestamp"), `" on the store while it is not served`)

// followVaults has vaults stamped before their first request. [Server.vault] adds each to the schedule.
func (s *Server) followVaults() {
	ctx := context.Background()
	names, _ := s.store.Vaults(ctx) // a request for a vault reports what fails here
	for _, name := range names {
		_, _ = s.vault(ctx, name, false)
	}
}

// stamps returns the administration of a vault's stamps. It may ask authorities only if [Options.Timestamps] is set.
func (s *Server) stamps(v *vault.Vault) stamping.Manager {
	if schedule := s.opts.Timestamps; schedule != nil {
		return schedule.Manager(v)
	}
	return timestamps.New(v, timestamps.Options{Now: s.now})
}

func (s *Server) stampStatus(ctx context.Context, v *vault.Vault) (*stamping.Status, error) {
	status, err := s.stamps(v).Status(ctx)
	if err == nil && s.opts.Timestamps == nil && len(status.Settings.Authorities) > 0 && v.Status().Writable {
		status.Warnings = append(status.Warnings, notice.TimeStamps.Of("new records get no time stamp, and retention periods do not end: ", noStamping))
	}
	return status, err
}

// warnings returns all that needs an operator's attention in a vault.
func (s *Server) warnings(ctx context.Context, v *vault.Vault) []notice.Notice {
	warnings := append(check.Warnings(v), notice.TimeStamps.Each(s.scheduleWarnings(v))...)
	status, err := s.stampStatus(ctx, v)
	if err != nil {
		return append(warnings, notice.TimeStamps.Of("the time stamps cannot be read: "+err.Error()))
	}
	return append(warnings, status.Warnings...)
}

// getTimestamps needs the right to read or prove some keys. The status names none, so it is not recorded as a read.
func (s *Server) getTimestamps(r *http.Request) (any, error) {
	d, err := s.desk(r.Context(), r.PathValue("vault"))
	if err != nil {
		return nil, err
	}
	v, err := d.May(read, d.Scope(read))
	if err != nil {
		v, err = d.May(proveRight, d.Scope(proveRight))
	}
	if err != nil {
		return nil, err
	}
	return s.stampStatus(r.Context(), v)
}

func (s *Server) putTimestamps(r *http.Request) (any, error) {
	v, by, err := (&administration{ledgerService{s}}).desk(r.Context(), r.PathValue("vault"))
	if err != nil {
		return nil, err
	}
	var sent struct {
		stamping.Settings
		Reason string `json:"reason"`
	}
	if err := decodeKnown(r, &sent); err != nil {
		return nil, invalid("expected {authorities, everySeconds, maxSkewSeconds, reason}: %v", err)
	}
	if sent.Authorities == nil { // so that a forgotten field does not end stamping
		return nil, invalid("authorities: expected a list; an empty one ends stamping")
	}
	if err := s.mayContact(r.Context(), v, sent.Authorities); err != nil {
		return nil, err
	}
	by.Reason = sent.Reason
	seq, err := control(r.Context(), s, v, func() (uint64, error) { return s.stamps(v).Set(r.Context(), sent.Settings, by) })
	return object{"seq": seq}, err
}

// mayContact refuses addresses that the operator has not chosen. This process sends requests to them, and tells a vault's
// admin what came back.
func (s *Server) mayContact(ctx context.Context, v *vault.Vault, list []stamping.Authority) error {
	switch {
	case len(list) == 0:
		return nil
	case s.opts.Timestamps == nil:
		return errNoStamping
	case callerOf(ctx).root:
		return nil
	}
	current, err := timestamps.NewReader(v.View()).Settings()
	if err != nil {
		return err
	}
	for _, a := range list {
		if !slices.ContainsFunc(current.Authorities, func(known stamping.Authority) bool { return known.URL == a.URL }) {
			return fmt.Errorf("%w: only the server's own token can add a time-stamp authority, because the server then sends requests to %.200q", base.ErrDenied, a.URL)
		}
	}
	return nil
}

// untilDrained returns a context, without values, that ends with a request or with [Server.Drain]. done releases it, and
// explains the work's error.
func (s *Server) untilDrained(request context.Context) (_ context.Context, done func(error) error) {
	ctx, cancel := context.WithCancel(s.drained)
	stop := context.AfterFunc(request, cancel)
	return ctx, func(err error) error {
		stop()
		cancel()
		if errors.Is(err, context.Canceled) && s.drained.Err() != nil {
			return errEnding
		}
		return err
	}
}

// stamping admits a request that asks the vault's authorities.
func (s *Server) stamping(r *http.Request) (*vault.Vault, error) {
	v, _, err := (&administration{ledgerService{s}}).desk(r.Context(), r.PathValue("vault"))
	if err == nil && s.opts.Timestamps == nil {
		err = errNoStamping
	}
	return v, err
}

func (s *Server) postStamp(r *http.Request) (any, error) {
	v, err := s.stamping(r)
	if err != nil {
		return nil, err
	}
	ctx, done := s.untilDrained(r.Context())
	report, err := control(r.Context(), s, v, func() (*stamping.Report, error) { return s.stamps(v).Stamp(ctx) })
	return report, done(err)
}

// stampFirstWithin bounds how long a destruction waits for its stamp.
const stampFirstWithin = 30 * time.Second

// stampFirst brings retention's clock up to date before a destruction. A failure only leaves the clock behind, so it is
// returned as a warning.
func (s *Server) stampFirst(ctx context.Context, v *vault.Vault) (warnings []string) {
	settings, err := timestamps.NewReader(v.View()).Settings()
	switch {
	case err == nil && len(settings.Authorities) == 0:
		return nil
	case s.opts.Timestamps == nil:
		err = errNoStamping
	case err == nil:
		ctx, cancel := context.WithTimeout(ctx, stampFirstWithin)
		defer cancel()
		if _, err = s.stamps(v).Stamp(ctx); err == nil {
			return nil
		}
	}
	return []string{"periods count only up to the newest time stamp, and no new one could be taken: " + err.Error()}
}

// getEvidence treats an evidence record as a proof, because it has the hashes of neighbouring values.
func (s *Server) getEvidence(w http.ResponseWriter, r *http.Request) {
	file, err := s.evidence(r)
	if err != nil {
		fail(w, err)
		return
	}
	private(w, r, "no-cache") // a renewal extends it
	send(w, r, "application/octet-stream", file)
}

func (s *Server) evidence(r *http.Request) ([]byte, error) {
	ctx := r.Context()
	d, err := s.desk(ctx, r.PathValue("vault"))
	if err != nil {
		return nil, err
	}
	seq, err := strconv.ParseUint(r.PathValue("seq"), 10, 64)
	if err != nil {
		return nil, invalid("path %q: expected /timestamps/VAULT/evidence/SEQ, where SEQ is the number of a record", r.URL.Path)
	}
	value, err := record.ParseID(r.URL.Query().Get("value"))
	if err != nil {
		return nil, invalid("query parameter value: expected the id of a stored value, as in its ETag: %v", err)
	}
	prefix := d.Scope(proveRight)
	v, err := d.vault(proveRight, prefix)
	if err != nil {
		return nil, err
	}
	if err := reserve(ctx, pageMemory+opsMemory(v.View(), seq)); err != nil {
		return nil, err
	}
	done, err := (&ledgerService{s}).turn(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	ops, err := v.View().Ops(seq)
	i := slices.IndexFunc(ops, func(op record.Op) bool {
		if !op.HasValue() || op.Value != value {
			return false
		}
		if op.Space != record.SpaceUser {
			return len(prefix) == 0
		}
		_, covered := d.ScopeOf(proveRight, op.Key)
		return covered
	})
	switch {
	case i < 0 && len(prefix) > 0: // the same answer whatever the record has outside the prefix
		return nil, errreason.NeedsGrant.Errorf("%w: record %d does not write that value to a key that begins with %q", base.ErrDenied, seq, prefix)
	case err != nil:
		return nil, err
	case i < 0:
		return nil, fmt.Errorf("%w: record %d does not write the value %v", base.ErrNotFound, seq, value)
	}
	file, err := s.stamps(v).Evidence(ctx, seq, value)
	if err != nil {
		return nil, err
	}
	var items reads.Items
	event := reads.Event{How: "Evidence", Query: r.URL.RequestURI()}
	if items.Line(file); ops[i].Space == record.SpaceUser {
		event.Key = ops[i].Key
	}
	return file, d.body.record(event, &items)
}
