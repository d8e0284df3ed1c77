package server

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/record/anchoring"
	"graven/internal/oversight/anchors"
)

// errNoAnchoring is the error where [Options.Anchors] is nil.
var errNoAnchoring = fmt.Errorf("%w: %w", base.ErrUnsupported, noAnchoring)

var noAnchoring = notice.Of("this server does not contact other logs; "+
	`use "`, notice.Run("graven serve"), `", or run "`, notice.Run("graven anchor"), `" on the store while it is not served`)

// anchorer returns the administration of a vault's anchors. It may ask another log only if [Options.Anchors] is set.
func (s *Server) anchorer(v *vault.Vault) anchoring.Manager {
	if service := s.opts.Anchors; service != nil {
		return service.Manager(v)
	}
	return anchors.New(v, anchors.Options{Now: s.now})
}

func (s *Server) anchorStatus(ctx context.Context, v *vault.Vault) (*anchoring.Status, error) {
	status, err := s.anchorer(v).Status(ctx)
	if err == nil && s.opts.Anchors == nil && status.Settings != nil && v.Status().Writable {
		status.Warnings = append(status.Warnings, notice.Anchors.Of("new records get no anchor: ", noAnchoring))
	}
	return status, err
}

func (s *Server) anchorWarnings(ctx context.Context, v *vault.Vault) []notice.Notice {
	status, err := s.anchorStatus(ctx, v)
	if err != nil {
		return []notice.Notice{notice.Anchors.Of("the anchors cannot be read: " + err.Error())}
	}
	return status.Warnings
}

// seeAnchors admits a request for the settings or the list. They name no key, so they are not recorded as a read.
func (s *Server) seeAnchors(r *http.Request) (*vault.Vault, error) {
	d, err := s.desk(r.Context(), r.PathValue("vault"))
	if err != nil {
		return nil, err
	}
	return d.May(proveRight, nil)
}

func (s *Server) getAnchoring(r *http.Request) (any, error) {
	v, err := s.seeAnchors(r)
	if err != nil {
		return nil, err
	}
	return s.anchorStatus(r.Context(), v)
}

func (s *Server) getAnchors(r *http.Request) (any, error) {
	v, err := s.seeAnchors(r)
	if err != nil {
		return nil, err
	}
	text := cmp.Or(r.URL.Query().Get("after"), "0")
	after, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return nil, invalid("query parameter after is %.100q; expected a number of records", text)
	}
	list, err := s.anchorer(v).List(r.Context(), after)
	return object{"anchors": list}, err
}

func (s *Server) putAnchoring(r *http.Request) (any, error) {
	v, by, err := (&administration{ledgerService{s}}).desk(r.Context(), r.PathValue("vault"))
	if err != nil {
		return nil, err
	}
	var sent struct {
		anchoring.Settings
		Off    bool   `json:"off"`
		Reason string `json:"reason"`
	}
	if err := decodeKnown(r, &sent); err != nil {
		return nil, invalid("expected {url, vault, key, everySeconds, reason} or {off, reason}: %v", err)
	}
	settings := &sent.Settings
	if sent.Off != (sent.Settings == anchoring.Settings{}) {
		return nil, invalid(`expected either url and key, or "off": true`)
	} else if sent.Off {
		settings = nil
	} else if err := s.mayAnchorIn(r.Context(), v, settings.Log); err != nil {
		return nil, err
	}
	ctx, done := s.untilDrained(r.Context())
	seq, err := control(r.Context(), s, v, func() (uint64, error) {
		by.Reason = sent.Reason
		return s.anchorer(v).Set(ctx, settings, by)
	})
	return object{"seq": seq}, done(err)
}

// mayAnchorIn refuses logs that the operator has not chosen. This process sends requests to them, with its access token.
func (s *Server) mayAnchorIn(ctx context.Context, v *vault.Vault, l anchoring.Log) error {
	if s.opts.Anchors == nil {
		return errNoAnchoring
	}
	status, err := s.anchorer(v).Status(ctx)
	if err != nil || callerOf(ctx).root || status.Settings != nil && status.Settings.URL == l.URL && status.Settings.Vault == l.Vault {
		return err
	}
	return fmt.Errorf("%w: only the server's own token can name a log for anchors, because the server then sends requests to %.200q", base.ErrDenied, l.URL)
}

func (s *Server) postAnchor(r *http.Request) (any, error) {
	v, _, err := (&administration{ledgerService{s}}).desk(r.Context(), r.PathValue("vault"))
	if err != nil {
		return nil, err
	}
	force, err := querySwitch(r, "force")
	if err != nil {
		return nil, err
	}
	if s.opts.Anchors == nil {
		return nil, errNoAnchoring
	}
	ctx, done := s.untilDrained(r.Context())
	made, err := control(r.Context(), s, v, func() (*anchoring.Anchor, error) { return s.anchorer(v).Anchor(ctx, force) })
	return object{"anchor": made}, done(err)
}

// querySwitch reads a query parameter that is false if it is left out.
func querySwitch(r *http.Request, name string) (bool, error) {
	text := r.URL.Query().Get(name)
	if text != "" && text != "true" && text != "false" {
		return false, invalid("query parameter %s is %.100q; expected true or false", name, text)
	}
	return text == "true", nil
}

var (
	byAnchoredVault = []string{"vault"}
	anchorWaiting   = prometheus.NewDesc("graven_anchor_waiting_seconds", "Age of the oldest record that has no anchor; 0 if there is none.", byAnchoredVault, nil)
	anchorInterval  = prometheus.NewDesc("graven_anchor_interval_seconds", "Configured interval between anchors.", byAnchoredVault, nil)
	anchorFailures  = prometheus.NewDesc("graven_anchor_failures_total", "Attempts to anchor that recorded nothing.", byAnchoredVault, nil)
	anchorFailing   = prometheus.NewDesc("graven_anchor_failing", "1 if records wait for an anchor and the last attempt failed, else 0.", byAnchoredVault, nil)

	anchorMetrics = []*prometheus.Desc{anchorWaiting, anchorInterval, anchorFailures, anchorFailing}
)

// collectAnchors reports nothing while anchoring is off, or for a mirror, whose anchors come from its source.
func (s *Server) collectAnchors(ctx context.Context, to chan<- prometheus.Metric, v *vault.Vault) {
	status, err := s.anchorer(v).Status(ctx)
	if err != nil || status.Settings == nil || v.Status().Mirror != "" { // after an error, the vault's status has a warning
		return
	}
	waited, failing := 0.0, 0.0
	if !status.Waiting.IsZero() {
		waited = max(0, s.now().Sub(status.Waiting).Seconds())
	}
	if status.Error != "" {
		failing = 1
	}
	to <- prometheus.MustNewConstMetric(anchorWaiting, prometheus.GaugeValue, waited, v.Name())
	to <- prometheus.MustNewConstMetric(anchorInterval, prometheus.GaugeValue, status.Settings.Every().Seconds(), v.Name())
	to <- prometheus.MustNewConstMetric(anchorFailures, prometheus.CounterValue, float64(status.Failures), v.Name())
	to <- prometheus.MustNewConstMetric(anchorFailing, prometheus.GaugeValue, failing, v.Name())
}
