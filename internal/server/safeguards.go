package server

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/vault"
	"graven/internal/oversight/cosign"
	"graven/internal/server/safeguards"
	"graven/internal/wire/ledgerpb"
)

const (
	// leaderReportsWithin bounds how long a status waits for an answer of the vault's leader.
	leaderReportsWithin = 500 * time.Millisecond
	// safeguardService is where a follower asks for that answer.
	safeguardService = "safeguards"
	// maxSafeguards bounds it, in bytes.
	maxSafeguards = 1 << 20
)

// assessor gathers what the server's workers have recorded, for the report on a vault's safeguards.
type assessor struct {
	s        *Server
	started  time.Time
	machine  healthChecker                                        // shares one result between the vaults
	backups  atomic.Pointer[func(*vault.Vault) recovery.Progress] // peers may ask before it is set
	saveKeys atomic.Pointer[func(context.Context, *vault.Vault, uint64)]
	findKeys atomic.Pointer[func(context.Context, *vault.Vault, bool) (signing, data bool)]
	vanished sync.Map // a [safeguards.VanishedKeys] for each vault's name
	observe  atomic.Pointer[func(*vault.Vault, *safeguards.Situation)]
	grants   expiringGrants
}

// SetObserver lets the server's owner add the state of its own work to what the status and the metrics are made from.
// observe is called concurrently, and must not wait.
func (s *Server) SetObserver(observe func(*vault.Vault, *safeguards.Situation)) {
	s.assessor.observe.Store(&observe)
}

// SetBackups tells the server where to learn the progress of its continuous backups, for the status and the metrics.
// progress is called concurrently, and must not wait for a backup.
func (s *Server) SetBackups(progress func(*vault.Vault) recovery.Progress) {
	s.assessor.backups.Store(&progress)
}

// SetKeySaver tells the server how to save the keys of a vault's first records, which it does for each backup that it sends.
func (s *Server) SetKeySaver(save func(ctx context.Context, v *vault.Vault, size uint64)) {
	s.assessor.saveKeys.Store(&save)
}

// SetKeyFinder tells the server how to learn which kinds of a vault's saved keys have vanished from their backups. It asks
// for each backup that it sends.
func (s *Server) SetKeyFinder(vanished func(ctx context.Context, v *vault.Vault, readAll bool) (signing, data bool)) {
	s.assessor.findKeys.Store(&vanished)
}

// secureKeys ends a backup. The client then reads in the status whether the keys are safe.
func (a *assessor) secureKeys(ctx context.Context, v *vault.Vault, readAll bool) {
	if save := a.saveKeys.Load(); save != nil {
		(*save)(ctx, v, v.View().Size())
	}
	if find := a.findKeys.Load(); find != nil {
		signing, data := (*find)(ctx, v, readAll)
		a.vanished.Store(v.Name(), safeguards.VanishedKeys{Signing: signing, Data: data, Time: a.s.now()})
	}
}

func (a *assessor) follows(v *vault.Vault) bool {
	c := a.s.opts.Cosigning
	return c != nil && !c.Contacts(v)
}

// situation returns what this process knows. It asks no other node.
func (a *assessor) situation(ctx context.Context, v *vault.Vault, st vault.Status) safeguards.Situation {
	s := a.s
	at := safeguards.Situation{
		Now: s.now(), Started: a.started, Writable: st.Writable, Remote: true, Served: true, Cluster: s.opts.Cluster != nil, Follows: a.follows(v),
	}
	at.Faults = a.machine.recent().obstacles(true)
	if s.opts.Certificates != nil {
		at.Certificates = append(at.Certificates, s.opts.Certificates()...)
	}
	if status, err := s.stampStatus(ctx, v); err == nil { // the status has these errors among its warnings
		at.Stamps = status
	}
	if status, err := s.anchorStatus(ctx, v); err == nil {
		at.Anchors = status
	}
	if at.Follows {
		at.Witnesses = cosign.StatusOf(v)
	} else {
		at.Witnesses = s.witnessStatus(v)
	}
	if found, is := a.vanished.Load(v.Name()); is {
		at.Vanished = found.(safeguards.VanishedKeys)
	}
	if progress := a.backups.Load(); progress != nil {
		at.Backups = (*progress)(v)
	}
	for _, t := range s.tasks {
		status, ours := t.status(v)
		if ours || at.Follows {
			at.Tasks = append(at.Tasks, safeguards.Task{Name: t.label, Every: t.every, JobStatus: status})
		}
	}
	at.Grants = a.grants.inUse(v, at.Now)
	if s.opts.OIDC != nil {
		fetched, err := s.opts.OIDC.LastFetch()
		at.Provider = &safeguards.Attempts{Succeeded: fetched, Err: err}
	}
	if observe := a.observe.Load(); observe != nil {
		(*observe)(v, &at)
	}
	return at
}

// own returns the report of this node alone.
func (a *assessor) own(ctx context.Context, v *vault.Vault, st vault.Status) *ledgerpb.Safeguards {
	return safeguards.Assess(v, a.situation(ctx, v, st))
}

// withLeader returns the report for a situation. A follower adds what only the vault's leader knows.
func (a *assessor) withLeader(ctx context.Context, v *vault.Vault, at safeguards.Situation) *ledgerpb.Safeguards {
	if !at.Follows {
		return safeguards.Assess(v, at)
	}
	ctx, cancel := context.WithTimeout(ctx, leaderReportsWithin)
	defer cancel()
	at.Witnesses = a.s.opts.Cosigning.LeaderStatus(ctx, v)
	report := safeguards.Assess(v, at)
	if a.s.opts.Cluster != nil {
		peers := map[string]safeguards.Peer{}
		for node, peer := range a.s.opts.Cluster.Peers(safeguardService) {
			peers[node] = func(ctx context.Context) *ledgerpb.Safeguards { return askForSafeguards(ctx, peer, v.Name()) }
		}
		safeguards.AskLeader(ctx, peers, report)
	}
	return report
}

// ServeHTTP gives another node of the region the report on a vault. It answers with 204 unless this node leads the vault.
func (a *assessor) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	v, err := a.s.store.Vault(r.Context(), r.URL.Query().Get("vault"))
	if err != nil || a.follows(v) {
		w.WriteHeader(http.StatusNoContent)
		return
	}
	body, err := proto.Marshal(a.own(r.Context(), v, v.Status()))
	if err != nil {
		fail(w, err)
		return
	}
	_, _ = w.Write(body) // the peer may have given up
}

// askForSafeguards returns nil unless the peer answers as the vault's leader.
func askForSafeguards(ctx context.Context, peer http.RoundTripper, vault string) *ledgerpb.Safeguards {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "/?vault="+url.QueryEscape(vault), nil)
	if err != nil {
		return nil
	}
	answer, err := peer.RoundTrip(r)
	if err != nil {
		return nil
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(io.LimitReader(answer.Body, maxSafeguards))
	report := &ledgerpb.Safeguards{}
	if err != nil || answer.StatusCode != http.StatusOK || proto.Unmarshal(body, report) != nil {
		return nil
	}
	return report
}
