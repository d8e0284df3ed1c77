package server_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"filippo.io/age"
	"google.golang.org/protobuf/encoding/protojson"

	"graven/internal/copy/archive"
	"graven/internal/copy/keybackup"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/format/proof"
	"graven/internal/format/proof/tsa/tsatest"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
	"graven/internal/maintenance/scrub"
	"graven/internal/oversight/cosign"
	"graven/internal/oversight/timestamps"
	"graven/internal/oversight/witness"
	"graven/internal/server"
	"graven/internal/server/safeguards"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/archivetest"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/vaulttest"
	"graven/internal/wire/ledgerpb"
)

// guarded is a server with all safeguards but [notGuarded], any of which can be broken. Use it in a bubble of package synctest.
type guarded struct {
	retentiontest.Fixture
	server  *server.Server
	stop    func()
	outside map[string]http.Handler // by host name, which is the kind of the safeguard
	bucket  *archivetest.Bucket
	keys    keybackup.FollowOptions
	outages sync.Map // kind of a safeguard → chan struct{}, which is nil for a failure, and closed when a hang ends
}

const guardEvery = 2 * time.Minute

var errOutage = errors.New("an outage at a private address")

func newGuarded(t *testing.T) *guarded {
	g := &guarded{Fixture: retentiontest.Fixture{T: t, Disk: fsx.NewMem()}, bucket: archivetest.New(time.Now)}
	g.bucket.Before = func(_, _ string) error { return g.reach(t.Context(), "backup") }
	identity, err := age.GenerateX25519Identity()
	g.Must(err)
	to, err := keybackup.ParseRecipients([]byte(identity.Recipient().String()))
	g.Must(err)
	place, err := keybackup.Open(t.TempDir(), nil)
	g.Must(err)
	g.keys = keybackup.FollowOptions{Place: guardedPlace{place, g}, Recipients: to, Archive: "s3://records", Every: guardEvery, Logger: slog.New(slog.DiscardHandler)}
	g.use(store.Create(t.Context(), g.host(), base.CreateOptions{}, base.Options{}, scrub.New))
	g.Class("brief", "1y", retention.Compliance, true)
	g.Put("dose", []byte("dose: 5 mg"), "", "")
	g.nameAttesters()
	g.Must(g.Store.Close())
	g.start()
	t.Cleanup(func() { g.stop() })
	return g
}

func (g *guarded) use(store *store.Store, err error) {
	g.Must(err)
	g.Store = store
	g.Vault, err = store.Vault(g.T.Context(), "main")
	g.Must(err)
}

// host has a timer whose long waits, which are the scrub's, can hang.
func (g *guarded) host() base.Host {
	h := base.Host{Disk: g.Disk, Now: time.Now, Rand: rand.Reader}
	h.Uptime = func() (string, time.Duration) { return "boot", time.Since(time.Unix(0, 0)) }
	h.After = func(d time.Duration) <-chan time.Time {
		if d < time.Minute {
			return time.After(d)
		}
		fired := make(chan time.Time, 1)
		time.AfterFunc(d, func() {
			_ = g.reach(g.T.Context(), "scrub") // a timer cannot fail
			fired <- time.Now()
		})
		return fired
	}
	return h
}

func (g *guarded) nameAttesters() {
	key, err := proof.ParseVKey(g.Vault.VKeys()[0])
	g.Must(err)
	notary, err := witness.Open(base.Host{Disk: fsx.NewMem(), Now: time.Now, Rand: rand.Reader}, witness.Options{Name: "notary.example", Logs: []proof.PolicyLog{{Key: key}}})
	g.Must(err)
	authority := tsatest.New(time.Now)
	g.outside = map[string]http.Handler{"witness": notary.Handler(), "timestamp": authority}
	_, err = g.Vault.SetWitnesses(g.T.Context(), record.Witnesses{Policy: []string{"witness w " + notary.VKeys()[0] + " https://witness", "quorum w"}}, 0)
	g.Must(err)
	settings := stamping.Settings{EverySeconds: 120, Authorities: []stamping.Authority{{URL: "https://timestamp", Roots: [][]byte{authority.Root.Raw}}}}
	_, err = timestamps.New(g.Vault, timestamps.Options{Client: &http.Client{Transport: g}}).Set(g.T.Context(), settings, retentiontest.By)
	g.Must(err)
}

func (g *guarded) start() {
	g.use(store.Open(g.T.Context(), g.host(), base.Options{ScrubPeriod: guardEvery, SnapshotEvery: -1}, scrub.New))
	collector := cosign.New(cosign.Options{Transport: g})
	schedule := timestamps.NewSchedule(timestamps.ScheduleOptions{Options: timestamps.Options{Client: &http.Client{Transport: g}}})
	var err error
	g.server, err = server.New(g.Store, server.Options{
		Token: unattendedToken, PublicLogs: true, Cosigning: collector, Timestamps: schedule, Schedules: server.Schedules{Shred: guardEvery},
		Machine: func() (h server.Health) {
			if g.reach(g.T.Context(), "writes") != nil {
				h.Warnings = []string{"the disk is full"}
			}
			return h
		},
		Certificates: func() []safeguards.Certificate {
			return []safeguards.Certificate{{Name: "it", Expires: time.Now().AddDate(0, 0, 31), Err: g.reach(g.T.Context(), "certificates")}}
		},
		Retention: beforeEachShred(func(ctx context.Context) error { return g.reach(ctx, "schedules") }),
	})
	g.Must(err)
	keys := keybackup.Follow(g.Store, g.keys)
	ledger := archive.New(g.bucket, archive.Place{Bucket: "records"}, archive.Options{}).
		Follow(g.Store, archive.FollowOptions{Every: guardEvery, Logger: g.keys.Logger, BeforeIndex: keys.BeforeIndex, Archived: keys.Archived})
	g.server.SetBackups(keys.Progress)
	g.stop = func() {
		for _, stop := range []func(){g.server.Close, ledger.Close, keys.Close, schedule.Close, collector.Close} {
			stop()
		}
		g.Must(g.Store.Close())
	}
}

// reach fails or waits while a safeguard is broken.
func (g *guarded) reach(ctx context.Context, kind string) error {
	outage, broken := g.outages.Load(kind)
	if !broken {
		return nil
	}
	over := outage.(chan struct{})
	if over == nil {
		return errOutage
	}
	select {
	case <-over:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (g *guarded) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := g.reach(r.Context(), r.URL.Host); err != nil {
		return nil, err
	}
	w := httptest.NewRecorder()
	g.outside[r.URL.Host].ServeHTTP(w, r)
	return w.Result(), nil
}

type guardedPlace struct {
	keybackup.Place
	g *guarded
}

func (p guardedPlace) Check(ctx context.Context) error { return p.g.reach(ctx, "key_backup") }

// fail makes a safeguard's work fail. For the scrub, it changes a stored value.
func (g *guarded) fail(kind string) (repair func()) {
	if kind != "scrub" {
		g.outages.Store(kind, (chan struct{})(nil))
		return func() { g.outages.Delete(kind) }
	}
	g.alter("5 mg", "9 mg")
	return func() {
		g.stop() // as for any repair; a running scrub may still hold the damaged bytes
		g.alter("9 mg", "5 mg")
		g.start()
		g.post(unattendedToken, "/checks/main", "")
	}
}

func (g *guarded) hang(kind string) (repair func()) {
	over := make(chan struct{})
	g.outages.Store(kind, over)
	return func() { close(over) }
}

func (g *guarded) alter(from, to string) {
	const name = "vaults/main/blocks/open/main-00000000.blk"
	offset := bytes.Index(retentiontest.Files(g.T, g.Disk)[name], []byte(from))
	vaulttest.Overwrite(g.T, g.Disk, name, int64(offset), []byte(to))
}

func (g *guarded) post(token, path, body string) []byte {
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, path, strings.NewReader(body))
	r.Header = http.Header{"Content-Type": {"application/json"}}
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	g.server.ServeHTTP(w, r)
	if w.Code != http.StatusOK {
		g.T.Fatalf("%s: %d %s", path, w.Code, w.Body)
	}
	return w.Body.Bytes()
}

func (g *guarded) status(token string) *ledgerpb.GetStatusResponse {
	status := &ledgerpb.GetStatusResponse{}
	g.Must(protojson.Unmarshal(g.post(token, "/graven.v1.LedgerService/GetStatus", `{"vault":"main"}`), status))
	return status
}
