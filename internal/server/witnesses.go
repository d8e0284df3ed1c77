package server

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/oversight/cosign"
)

// noCosigning is said where [Options.Cosigning] is nil.
const noCosigning = "this server does not contact witnesses"

// cosigned is a view with all that is durable now, and the quorum of its witnesses if that comes
// within their time limit. Whether it has enough is for the reader's policy to say.
func (s *Server) cosigned(ctx context.Context, v *vault.Vault) (*ledger.View, error) {
	if c := s.opts.Cosigning; c != nil {
		ctx, cancel := context.WithTimeout(ctx, c.Timeout())
		defer cancel()
		if w, err := c.Await(ctx, v, v.View().Size()); err == nil {
			return w.Cosigned()
		}
	}
	return v.View().Cosigned()
}

// handoverWithin is how long a handover waits for cosignatures. It is short, because clients fetch the handover right
// after a rotation, when the witnesses may not know the new key.
const handoverWithin = time.Second

// logView returns the view from which a file of the log is served. A reader with a witness policy requires the quorum
// under the checkpoint of a handover too.
func (s *Server) logView(ctx context.Context, v *vault.Vault, path string) *ledger.View {
	if path == "handover" && v.View().Witnesses().Any() {
		ctx, cancel := context.WithTimeout(ctx, handoverWithin)
		defer cancel()
		if w, err := s.cosigned(ctx, v); err == nil {
			return w
		}
	}
	return v.View()
}

// witnesses answers with how a vault stands with its witnesses, after a PUT has changed them.
func (s *Server) witnesses(w http.ResponseWriter, r *http.Request) {
	v, _, err := (&administration{ledgerService{s}}).desk(r.Context(), r.PathValue("vault"))
	if err == nil && r.Method == http.MethodPut {
		err = s.setWitnesses(r, v)
	}
	if err != nil {
		fail(w, err)
		return
	}
	if c := s.opts.Cosigning; c != nil {
		sendJSON(w, r, c.LeaderStatus(r.Context(), v))
		return
	}
	sendJSON(w, r, s.witnessStatus(v))
}

func (s *Server) setWitnesses(r *http.Request, v *vault.Vault) error {
	if !callerOf(r.Context()).root { // they are addresses that this machine then sends requests to
		return fmt.Errorf("%w: only the server's own token can change a vault's witnesses", base.ErrDenied)
	}
	var change cosign.Change
	if err := decodeKnown(r, &change); err != nil {
		return invalid("expected {policy, mirrors, wait_ms}: %v", err)
	}
	v, err := s.newest(r.Context(), v.Name()) // the proposal names the document that it replaces
	if err != nil {
		return err
	}
	p, err := change.Propose(v)
	if err != nil {
		return err
	}
	if doc, err := record.ParseWitnesses(p.Text); s.opts.Cosigning == nil && (err != nil || len(doc.Policy) > 1) { // more than `quorum none`
		return invalid(noCosigning)
	}
	_, err = control(r.Context(), s, v, func() (*vault.Receipt, error) { return v.Enact(context.WithoutCancel(r.Context()), p) })
	return err
}

// witnessStatus also lets the collector take up a vault that has just got its first witnesses.
func (s *Server) witnessStatus(v *vault.Vault) cosign.Status {
	if c := s.opts.Cosigning; c != nil {
		return c.Status(v)
	}
	st := cosign.StatusOf(v)
	if len(st.Witnesses) > 0 && v.Status().Mirror == "" {
		st.Problems = append(st.Problems, noCosigning)
	}
	return st
}

// witnessStatuses are those of all vaults with witnesses, by name. Mirrors have no say in theirs, and a
// cluster node reports only the vaults that it leads.
func (s *Server) witnessStatuses() map[string]cosign.Status {
	ctx, all := context.Background(), map[string]cosign.Status{}
	names, _ := s.store.Vaults(ctx) // who asks for a vault hears why there is none
	for _, name := range names {
		if v, err := s.vault(ctx, name, false); err == nil && v.View().Witnesses().Any() && v.Status().Mirror == "" {
			if c := s.opts.Cosigning; c == nil || c.Contacts(v) {
				all[name] = s.witnessStatus(v)
			}
		}
	}
	return all
}

// witnessMetrics tell how vaults stand with their witnesses when they are asked for.
type witnessMetrics struct{ s *Server }

var (
	byWitness       = []string{"vault", "witness"}
	quorumRecords   = prometheus.NewDesc("graven_cosign_quorum_records", "Records covered by the newest checkpoint that has a quorum of witnesses.", byWitness[:1], nil)
	witnessRecords  = prometheus.NewDesc("graven_cosign_records", "Records covered by the newest checkpoint that the witness has cosigned.", byWitness, nil)
	witnessUp       = prometheus.NewDesc("graven_cosign_up", "1 if the witness cosigned when it was last asked, else 0.", byWitness, nil)
	witnessDisputes = prometheus.NewDesc("graven_cosign_disputed", "1 if the witness reports a different history of the log, else 0.", byWitness, nil)
	witnessFailures = prometheus.NewDesc("graven_cosign_failures_total", "Failed requests to the witness.", byWitness, nil)
)

// Describe implements [prometheus.Collector].
func (witnessMetrics) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{quorumRecords, witnessRecords, witnessUp, witnessDisputes, witnessFailures} {
		to <- d
	}
}

// Collect implements [prometheus.Collector].
func (m witnessMetrics) Collect(to chan<- prometheus.Metric) {
	one := map[bool]float64{true: 1}
	for vault, st := range m.s.witnessStatuses() {
		to <- prometheus.MustNewConstMetric(quorumRecords, prometheus.GaugeValue, float64(st.Witnessed), vault)
		for _, w := range st.Witnesses {
			if w.URL == "" {
				continue
			}
			to <- prometheus.MustNewConstMetric(witnessRecords, prometheus.GaugeValue, float64(w.Size), vault, w.Name)
			to <- prometheus.MustNewConstMetric(witnessUp, prometheus.GaugeValue, one[w.Size > 0 && w.Error == ""], vault, w.Name)
			to <- prometheus.MustNewConstMetric(witnessDisputes, prometheus.GaugeValue, one[w.Disputes], vault, w.Name)
			to <- prometheus.MustNewConstMetric(witnessFailures, prometheus.CounterValue, float64(w.Failures), vault, w.Name)
		}
	}
}
