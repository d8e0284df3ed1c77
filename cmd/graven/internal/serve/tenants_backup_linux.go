package serve

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/copy/archive"
	"graven/internal/copy/keybackup"
	"graven/internal/copy/relay"
	"graven/internal/server/tenants"
)

// keyPlaceName is the entry of [tenants.Part.Contents] that names the tenant's key backup.
const keyPlaceName tenants.Setting = "key-backup"

// archiveFolderName is the entry that names the tenant's archive, if that is a folder.
const archiveFolderName tenants.Setting = "archive"

// keyProblemName is the entry that says why the tenant has no usable recovery key.
const keyProblemName tenants.Setting = "recovery-key-problem"

// maxRecoveryKeys bounds the text of one tenant's recovery keys, in bytes.
const maxRecoveryKeys = 12 << 10

// tenantBackups is the supervisor's access to the archives and key backups of all tenants.
type tenantBackups struct {
	*archiveOptions
	stores string // the directory of the tenants
	common []byte // the recovery keys of every tenant
}

// openTenantBackups adds a directory of recovery keys to the settings, if there is one.
func openTenantBackups(ctx context.Context, o *serveOptions, settings map[tenants.Setting]string) (b tenantBackups, err error) {
	b.archiveOptions, b.stores = &o.archive, o.tenants
	if err := b.checkFolder(o.tenants); err != nil {
		return b, err
	}
	if err := b.openBucket(); err != nil || b.keys.url == "" && b.url == "" {
		return b, err
	}
	if len(b.keys.keyFiles) == 0 {
		return b, errNoRecoveryKey
	}
	if b.keys.url != "" && !archive.IsURL(b.keys.url) && within(existingParent(b.keys.url), o.tenants) {
		return b, cli.Usage("--key-backup %s is inside --tenants %s; put it on another disk", b.keys.url, o.tenants)
	}
	for _, name := range b.keys.keyFiles {
		switch info, statErr := os.Stat(name); {
		case within(name, o.tenants):
			err = cli.Usage("--recovery-key %s is inside --tenants %s; move it elsewhere", name, o.tenants)
		case statErr != nil || !info.IsDir():
			b.common, err = addRecoveryKeys(ctx, b.common, name)
		case settings[tenants.RecoveryKey] != "":
			err = cli.Usage("--recovery-key %s: only one directory can be given; a tenant's file can have several keys", name)
		default:
			settings[tenants.RecoveryKey] = name
		}
		if err != nil {
			return b, err
		}
	}
	if err := b.requireKeyOfEachTenant(settings[tenants.RecoveryKey]); err != nil || b.keysInArchive() {
		return b, err
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	return b, b.keys.openPlace(ctx)
}

// requireKeyOfEachTenant looks in a directory of recovery keys, unless one key serves all tenants.
func (b tenantBackups) requireKeyOfEachTenant(dir string) error {
	entries, _ := os.ReadDir(b.stores) // the supervisor reports that
	for _, e := range entries {
		file := filepath.Join(dir, e.Name())
		if _, err := os.Stat(file); err != nil && b.common == nil && cli.Kept(filepath.Join(b.stores, e.Name())) == "store" {
			return cli.Usage("the tenant %s has no recovery key, so its backups could not be restored; put its public key in %s", e.Name(), file)
		}
	}
	return nil
}

// keyPlaceOf returns where a tenant's keys are saved.
func (b tenantBackups) keyPlaceOf(tenant string) keybackup.Place {
	if b.keysInArchive() {
		return keybackup.InFolder(filepath.Join(b.dir, tenant))
	}
	return keybackup.Sub(b.keys.place, tenant)
}

// existingParent returns a path if it exists, or else its nearest parent that does.
func existingParent(name string) string {
	if _, err := os.Stat(name); err == nil || name == filepath.Dir(name) {
		return name
	}
	return existingParent(filepath.Dir(name))
}

// addRecoveryKeys appends a file to the text of other keys. It refuses a private key, which no worker may get.
func addRecoveryKeys(ctx context.Context, keys []byte, file string) ([]byte, error) {
	text, err := target.RecoveryKeyText(ctx, file)
	if err != nil {
		return nil, err
	}
	if keys = slices.Concat(keys, text, []byte("\n")); len(keys) > maxRecoveryKeys {
		return nil, cli.Usage("--recovery-key %s: a tenant's recovery keys may have %d bytes together", file, maxRecoveryKeys)
	}
	if _, err = keybackup.ParseRecipients(text); err == nil {
		_, err = keybackup.ParseRecipients(keys)
	}
	if err != nil {
		return nil, cli.Usage("--recovery-key %s: %w", file, err)
	}
	return keys, nil
}

// placeOf returns where a tenant is archived.
func (o *archiveOptions) placeOf(tenant string) archive.Place {
	return archive.Place{Bucket: o.place.Bucket, Prefix: o.place.Prefix + tenant + "/"}
}

// relay returns the relay of a worker, and adds what the worker must know to contents. keyFile may be empty.
func (b tenantBackups) relay(ctx context.Context, tenant, keyFile string, contents map[tenants.Setting][]byte, e relay.Eviction) func(context.Context, io.ReadWriteCloser) {
	if b.url == "" && b.keys.place == nil {
		return nil
	}
	place, keys, err := b.keyPlaceOf(tenant), b.common, error(nil)
	if keyFile != "" {
		keys, err = addRecoveryKeys(ctx, keys, keyFile)
	} else if keys == nil {
		err = fmt.Errorf("this tenant has no recovery key; put its public key in %s", filepath.Join(b.keys.keyFiles[0], tenant))
	}
	if contents[keyPlaceName], contents[tenants.RecoveryKey] = []byte(place.String()), keys; err != nil {
		contents[keyProblemName] = []byte(err.Error())
	}
	server := relay.NewServer(b.bucket, b.placeOf(tenant).Prefix, place)
	server.GuardEviction(e)
	store, archiveDir := filepath.Join(b.stores, tenant), ""
	if b.dir != "" {
		folder := archive.NewFolder(b.dir, tenant, store)
		archiveDir = folder.String()
		contents[archiveFolderName] = []byte(archiveDir)
		server.OfferFolder(folder)
	}
	server.OfferSite(func() keybackup.Site { return keybackup.SiteOf(place, store, archiveDir) })
	return server.Serve
}

// useRelay lets a worker reach its archive and its key backup through the supervisor.
func (o *archiveOptions) useRelay(p *tenants.Part) (err error) {
	if problem := p.Contents[keyProblemName]; problem != nil {
		return cli.Usage("%s", problem)
	}
	if o.dir != "" {
		o.folder = relay.NewFolder(p.DialRelay, string(p.Contents[archiveFolderName]))
	} else if o.url != "" {
		o.bucket, o.place = relay.NewBucket(p.DialRelay), o.placeOf(p.Tenant)
	}
	if o.keys.url != "" || o.keysInArchive() {
		o.keys.place = relay.NewPlace(p.DialRelay, string(p.Contents[keyPlaceName]))
		o.keys.site = relay.NewSite(p.DialRelay)
	}
	if text := p.Contents[tenants.RecoveryKey]; text != nil {
		o.keys.recipients, err = keybackup.ParseRecipients(text)
	}
	return err
}
