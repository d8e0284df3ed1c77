package cosign_test

import (
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/oversight/cosign"
	"graven/internal/wire/tlog"
)

// deposed is a node that still believes that it leads.
type deposed struct {
	cosign.Cluster
	catchUp func() (*vault.Vault, error)
}

func (deposed) Leads(string) bool { return true }

func (d deposed) Barrier(context.Context, string) (*vault.Vault, error) { return d.catchUp() }

// A witness that is ahead of a replica contradicts the log only if the cluster has no more either.
func TestWitnessAheadOfAReplica(t *testing.T) {
	t.Parallel()
	for _, cluster := range []string{"has more", "is out of reach", "has no more"} {
		s := serve(t, "", nil)
		o := s.witness("w")
		must(s.vault.Enact(t.Context(), must(cosign.Change{Policy: o.line + "quorum w\n"}.Propose(s.vault))))
		var answered atomic.Bool
		ahead := s.vault.View().Size() + 2
		o.does(func(w http.ResponseWriter, r *http.Request) {
			if answered.Swap(true) && cluster == "has more" {
				o.honest.ServeHTTP(w, r)
				return
			}
			w.Header().Set("Content-Type", tlog.SizeType)
			w.WriteHeader(http.StatusConflict)
			fmt.Fprintln(w, ahead)
		})
		c := cosign.New(cosign.Options{Timeout: time.Hour, Cluster: deposed{catchUp: func() (*vault.Vault, error) {
			switch cluster {
			case "is out of reach":
				return nil, base.ErrBusy
			case "has more":
				tx := &vault.Tx{}
				tx.Append(vault.Bytes(nil), "")
				must(s.vault.Commit(t.Context(), tx))
			}
			return s.vault, nil
		}}})
		st := c.Status(s.vault)
		for end := time.Now().Add(time.Minute); st.Witnessed == 0 && st.Witnesses[0].Failures == 0 && time.Now().Before(end); st = c.Status(s.vault) {
			time.Sleep(5 * time.Millisecond)
		}
		if w := st.Witnesses[0]; w.Disputes != (cluster == "has no more") || (w.Failures == 0) != (cluster == "has more") {
			t.Errorf("the cluster %s: %+v", cluster, w)
		}
		c.Close()
		s.stop()
	}
}
