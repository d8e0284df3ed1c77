package serve

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/engine/budget"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/server"
	"graven/internal/server/tenants"
)

// asTenant returns a with the settings of a worker's tenant, and puts those that are flags of serve into o.
func asTenant(a *cli.App, o *serveOptions, p *tenants.Part) *cli.App {
	return a.With(func(c *cli.Config) {
		c.Store = p.Folder
		c.UseMemory(max(p.Memory, budget.Least))
		for setting, value := range settingsOf(c, o) {
			*value = p.Settings[setting]
		}
		c.UseHandedSecrets(p.Contents[tenants.Passphrase], p.Contents[tenants.MasterKey])
	})
}

// work answers the requests to one tenant.
func work(ctx context.Context, a *cli.App, o *serveOptions, p *tenants.Part) (err error) {
	for _, name := range []string{"TMPDIR", "SQLITE_TMPDIR"} {
		if err := os.Setenv(name, p.Temp); err != nil {
			return err
		}
	}
	if err := o.archive.useRelay(p); err != nil {
		return err
	}
	o.console = false                   // the gateway serves it, so that no worker can send scripts to a browser
	o.store.LockWait = 10 * time.Second // the process before this one may just end
	box := &sandbox{Part: p, app: a, options: o}
	o.site = box
	s, err := assemble(ctx, a, o, server.Options{
		Token: p.Token, Gateway: tenants.CredentialHeader, PublicLogs: o.publicLogs, Rate: o.rate, Origins: o.origins,
		Edges: o.tenantEdges(a), S3Domains: o.s3Domains,
	})
	if errors.Is(err, fs.ErrPermission) {
		return cli.WithHint(err, fmt.Sprintf("The worker runs as user %d, the owner of %s. That user must be able to read the tenant's store, secrets and ticket. "+
			"After a restore by another user, run: chown -R %[1]d %[2]s", os.Geteuid(), p.Folder))
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	defer p.Watch(func() {}) // closing a store takes its locks for long
	s.tables.url = p.URL
	switch store := s.store.(type) {
	case *node:
		p.Watch(store.Ping)
		defer box.recordWhileLeading(ctx, store)()
	case *store.Store:
		p.Watch(func() { box.touch(ctx, store) })
	}
	defer p.OnDrain(s.handler.Drain)()
	if err := p.Ready(box.level); err != nil {
		return err
	}
	if p.SQL != nil {
		defer s.tables.serve(ctx, p.SQL, p.Token, nil, true)()
	}
	h := tenants.WithS3(s.takingGatewayReports(tenants.WithMetrics(s.handler, s.handler.Metrics())), s.handler.S3())
	return s.run(ctx, []endpoint{{p.Listen, h}}, nil, 0)
}

// sandbox is the [site] of a tenant's worker.
type sandbox struct {
	*tenants.Part
	app     *cli.App
	options *serveOptions

	lent   base.Host      // set by enter
	level  tenants.Level  // set by opened
	vaults []*vault.Vault // set by opened: those of a standalone store that could be opened
}

// enter confines the worker before it reads its store, which an earlier worker may have poisoned.
func (b *sandbox) enter() (err error) {
	// Vaults do not open without their signer, and one that opens later may not be allowed to recover.
	if signer := b.options.store.Signer; signer != nil {
		if err := signer.Ready(); err != nil {
			return err
		}
	}
	_, _ = x509.SystemCertPool() // it is loaded once; a failure is reported by the first TLS connection
	if b.lent, err = b.Host(); err != nil {
		return err
	}
	b.useArchive()
	return b.Enter()
}

func (b *sandbox) host() (base.Host, error) { return b.lent, nil }

func (b *sandbox) listenForPeers(string) (net.Listener, error) { return b.Peers, nil }

// opened tests the confinement, and records its level in the vaults of a standalone store.
func (b *sandbox) opened(ctx context.Context, store offered, options *server.Options) (err error) {
	var names []string // none in a node, where the files of a replica may still be on their way
	if n, ok := store.(*node); ok {
		if held, _ := os.ReadDir(filepath.Join(b.Folder, "vaults")); len(held) > 0 { // a new node has nothing to recover
			awaitReplay(ctx, n)
		}
	} else if names, err = store.Vaults(ctx); err != nil {
		return err
	}
	for _, name := range names {
		if v, err := store.Vault(ctx, name); err == nil {
			b.vaults = append(b.vaults, v)
		} else { // that was said
			b.Unopened = append(b.Unopened, name)
		}
	}
	if err := b.checkEvicted(); err != nil {
		return err
	}
	if b.level, err = b.Confine(names); err != nil {
		return err
	}
	if least, _ := strconv.Atoi(strings.TrimPrefix(b.options.apart, "W")); b.level.Number < least {
		return fmt.Errorf("tenant %s is not served: it is isolated at level %v, but --apart requires %s", b.Tenant, b.level, b.options.apart)
	}
	options.Apart = b.level
	for _, v := range b.vaults {
		b.record(ctx, v)
	}
	return nil
}

// checkEvicted refuses an adopted vault with blocks in an archive that the worker cannot read. Any other vault gets a
// warning, and is served.
func (b *sandbox) checkEvicted() error {
	for _, v := range b.vaults {
		problem := b.unreadableBlocks(v)
		if problem == "" {
			continue
		}
		if v.Status().Epoch > 0 {
			return fmt.Errorf("tenant %s is not served: %s", b.Tenant, problem)
		}
		b.app.Talk("warning: %s", problem)
	}
	return nil
}

// replayWithin bounds how long a node's worker waits for its own Raft log to be applied. An entry may
// need a peer that is down, and the node must still answer requests for its status.
const replayWithin = 30 * time.Second

// awaitReplay waits until a node has applied what its log had committed at the start. A young
// replica is opened only then, and its recovery needs the keeper's rules for startup.
func awaitReplay(ctx context.Context, n *node) {
	ctx, cancel := context.WithTimeout(ctx, replayWithin)
	defer cancel()
	committed := map[uint64]uint64{}
	for {
		st, err := n.Status()
		behind := len(st.Groups) == 0 // the node has not reported them yet
		for _, g := range st.Groups {
			if _, seen := committed[uint64(g.Group)]; !seen {
				committed[uint64(g.Group)] = g.Commit
			}
			behind = behind || g.Broken == "" && g.Applied < committed[uint64(g.Group)]
		}
		if err != nil || !behind {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// record writes the isolation level into a vault, unless it is there already.
func (b *sandbox) record(ctx context.Context, v *vault.Vault) {
	if v.Status().Mirror != "" { // only its source writes to it
		return
	}
	if err := b.level.Record(ctx, v); err != nil && ctx.Err() == nil {
		b.app.Talk("could not record the isolation level in vault %s of tenant %s: %s", v.Name(), b.Tenant, cli.OneLine(err.Error()))
	}
}

// recordWhileLeading records the level in each vault that this node begins to lead, until stop is
// called. The nodes may have different levels, and the log names that of the one that writes it.
func (b *sandbox) recordWhileLeading(ctx context.Context, n *node) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		led := map[string]bool{}
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(time.Second):
			}
			names, _ := n.Vaults(ctx) // it never fails
			for _, name := range names {
				if !n.Leads(name) {
					delete(led, name)
				} else if v, err := n.Vault(ctx, name); err == nil && !led[name] {
					led[name] = true
					b.record(ctx, v)
				}
			}
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// touch takes the locks that requests need, so that it blocks if one of them is deadlocked.
func (b *sandbox) touch(ctx context.Context, store *store.Store) {
	_, _ = store.Vaults(ctx)
	for _, v := range b.vaults {
		v.Status()
	}
}
