package serve

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/notice"
	"graven/internal/format/record/stamping"
	"graven/internal/maintenance/scrub"
	"graven/internal/oversight/anchors"
	"graven/internal/oversight/timestamps"
	"graven/internal/storage/fsx"
	"graven/internal/wire/tlog"
)

// unlockedDisk makes a reader behave as it does next to a writer: it recovers nothing, and keeps no server from starting.
type unlockedDisk struct{ fsx.Disk }

func (unlockedDisk) LockShared(name string) (io.Closer, error) {
	return nil, &fsx.LockedError{Name: name}
}

// Unwrap lets the check tell this copy of the store from others.
func (d unlockedDisk) Unwrap() fsx.Disk { return d.Disk }

// vaultCheck tries the keys of vaults, and the destinations that their ledgers name.
type vaultCheck struct {
	*preflight
	client    *http.Client
	stamps    timestamps.Options
	anchoring anchors.Options
	asked     map[string]bool // time-stamp authorities, which may charge for each token
}

//safeguard:none serve --check serves nothing
func (p *preflight) tryStore(ctx context.Context) {
	site := &machine{store: p.app.Conf.Store}
	p.running = target.IsLocked(site.store)
	outgoing := transportOf(site)
	defer outgoing.CloseIdleConnections()
	c := &vaultCheck{preflight: p, client: target.WithoutRedirects(outgoing), asked: map[string]bool{}}
	options, err := c.readSecrets(ctx, outgoing)
	if p.failed("secrets", err) || p.failed("store "+site.store, c.tryVaults(ctx, site, options)) {
		p.report(checkSkipped, "vaults", "their keys, witnesses, time-stamp authorities and anchors")
	}
}

func (c *vaultCheck) readSecrets(ctx context.Context, outgoing *http.Transport) (base.Options, error) {
	options, err := target.WithKeys(ctx, c.app, c.options.store)
	if err != nil {
		return options, err
	}
	if options.Signer != nil {
		c.judge("signer-socket "+c.app.Conf.SignerSocket, "the signer answers", options.Signer.Ready())
		c.report(checkSkipped, "signing", "whether the signer signs for this store; it refuses a copy that is older than what it has signed")
	}
	c.anchoring = target.AnchorOptions(c.app)
	c.anchoring.Client = c.client
	if _, err := c.anchoring.Token(); err != nil {
		return options, err
	}
	c.stamps, err = target.StampOptionsThrough(c.app, outgoing)
	return options, err
}

func (c *vaultCheck) tryVaults(ctx context.Context, site *machine, options base.Options) (err error) {
	fits := target.OfNoCluster
	if c.options.cluster != "" {
		fits = checkLostNode
	}
	if err := cmp.Or(cli.WantDirectory("--store", site.store), fits(site.store)); err != nil {
		return err
	}
	store, err := openUnlocked(ctx, site, options)
	creates := c.options.cluster != "" || c.options.edges != ""
	if creates && errors.Is(err, base.ErrNoStore) {
		c.judge("store "+site.store, "the server can create it", tryNewFolder(site.store))
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	c.judge("store "+site.store, "it opens, and is writable", tryNewFolder(site.store))
	names, err := store.Vaults(ctx)
	for _, name := range names {
		v, err := store.Vault(ctx, name)
		if err == nil { // another user may have created this vault
			err = tryNewFolder(filepath.Join(site.store, "vaults", name))
		}
		if !c.failed("vault "+name, err) {
			c.tryVault(ctx, v, store.Identify(name))
		}
	}
	c.tryRELPVault(names)
	c.archiveErr = c.options.archive.folderAccepts(ctx, store, names)
	c.report(checkSkipped, "stored data", "recovery after a crash, and the integrity of records and values; see graven check")
	return err
}

// tryRELPVault only warns on a node, which may still get the vault from the others.
func (c *vaultCheck) tryRELPVault(vaults []string) {
	relp := c.options.relp
	vault, _, _ := strings.Cut(relp.stream, "/")
	switch subject := "relp-stream " + relp.stream; {
	case relp.listen == "":
	case slices.Contains(vaults, vault):
		c.report(checkPassed, subject, "its vault exists")
	case c.options.cluster != "":
		c.report(checkWarning, subject, "this node does not have its vault")
	default:
		c.failed(subject, fmt.Errorf("vault %q: %w; create it with %w", vault, base.ErrNotFound, notice.Run("graven vault create %s", vault)))
	}
}

func openUnlocked(ctx context.Context, site *machine, options base.Options) (*store.Store, error) {
	if _, err := os.Stat(site.store); errors.Is(err, fs.ErrNotExist) {
		return nil, base.ErrNoStore // host would create the folder
	}
	host, err := site.host()
	if err != nil {
		return nil, err
	}
	host.Disk, options.ReadOnly = unlockedDisk{host.Disk}, true
	store, err := store.Open(ctx, host, options, scrub.New)
	if err != nil {
		return nil, errors.Join(err, host.Close())
	}
	return store, nil
}

func (c *vaultCheck) tryVault(ctx context.Context, v *vault.Vault, info vaultdir.VaultInfo) {
	subject := "vault " + v.Name()
	switch {
	case info.Mirror:
		c.report(checkPassed, subject, "it opens as a mirror")
		return
	case info.Restored:
		c.report(checkWarning, subject, "it was restored, and is read-only until you run graven adopt")
		c.report(checkSkipped, subject, "its keys, witnesses, time-stamp authorities and anchors")
		return
	}
	if c.options.cluster == "" {
		c.failed(subject, target.CheckMasterKey(c.app, v))
	}
	view := v.View()
	_, err := view.ReportSigner()
	c.judge(subject, "its signing key is available", err)
	// A pseudonym requires a data key, and so the master key. A vault without encrypted classes has neither.
	if _, err := v.Keyring().Pseudonym("check"); !errors.Is(err, base.ErrNotFound) {
		c.judge(subject, "its keyring opens", err)
	}
	c.tryWitnesses(ctx, subject, view)
	c.tryAuthorities(ctx, subject, v)
	status, err := anchors.StatusOf(view, time.Now())
	if !c.failed(subject, err) && status.Settings != nil {
		log := status.Settings.Log
		c.try(ctx, subject+", anchor log "+log.URL, "it answers under its key; nothing was submitted", func(ctx context.Context) error {
			return anchors.New(v, c.anchoring).Try(ctx, log)
		})
	}
}

func (c *vaultCheck) tryAuthorities(ctx context.Context, subject string, v *vault.Vault) {
	settings, err := timestamps.NewReader(v.View()).Settings()
	if c.failed(subject, err) {
		return
	}
	for _, authority := range settings.Authorities {
		one := settings
		one.Authorities = []stamping.Authority{authority}
		key := fmt.Sprint(one)
		if c.asked[key] {
			continue
		}
		c.asked[key] = true
		c.try(ctx, subject+", time-stamp authority "+authority.URL, "it gave a valid token for random bytes", func(ctx context.Context) error {
			failures, err := timestamps.New(v, c.stamps).Try(ctx, one)
			if len(failures) > 0 {
				return errors.New(failures[0].Error)
			}
			return err
		})
	}
}

func (c *vaultCheck) tryWitnesses(ctx context.Context, subject string, view *ledger.View) {
	if !view.Witnesses().Any() {
		return
	}
	isNewest := !c.running && c.options.cluster == ""
	for _, w := range view.Witnesses().Quorum.Witnesses() {
		subject := subject + ", witness " + w.Name
		if w.URL == "" {
			c.report(checkSkipped, subject, "it has no address")
			continue
		}
		c.try(ctx, subject+" "+w.URL, "it knows this log; no cosignature was requested", func(ctx context.Context) error {
			size, err := c.witnessedSize(ctx, w.URL, view)
			if err == nil && size > view.Size() && isNewest {
				c.report(checkWarning, subject, fmt.Sprintf("it has seen %d records, and this store has published %d; is the store an old copy?", size, view.Size()))
			}
			return err
		})
	}
}

// witnessedSize asks a witness for its size of a log. It submits the checkpoint with an old size inside the last group,
// which was never signed. By C2SP tlog-witness, the witness then stores nothing, and answers 409 with its size.
func (c *vaultCheck) witnessedSize(ctx context.Context, address string, view *ledger.View) (size uint64, err error) {
	log := tlog.Log(func(path string) ([]byte, error) {
		body, _, err := prove.Resource(view, path)
		return body, err
	})
	s := tlog.Submission{Old: view.Size() - 1, Note: view.Checkpoint()}
	if s.Path, err = merkle.ConsistencyProof(s.Old, view.Size(), log.Hashes(view.Size())); err != nil {
		return 0, err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimSuffix(address, "/")+tlog.AddCheckpointPath, bytes.NewReader(s.Encode()))
	if err != nil {
		return 0, err
	}
	answer, err := c.client.Do(r)
	if err != nil {
		return 0, err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(io.LimitReader(answer.Body, 200))
	if err != nil {
		return 0, err
	}
	if answer.StatusCode != http.StatusConflict {
		return 0, &tlog.RefusedError{Status: answer.StatusCode, Text: string(bytes.TrimSpace(text))}
	}
	return tlog.ParseSize(bytes.TrimSpace(text))
}
